"""Which cells of a notebook become slides of a talk, and where their headlines and notes come from."""

import shutil
from pathlib import Path

import nbformat
import pytest
import yaml

from kubedev.lab.slide_capture import KUBECTL_MIME, VISUAL_MIME
from kubedev.tools import notebooks
from kubedev.tools.slides import command, listings
from kubedev.tools.slides.sections import (
    UnknownSectionError,
    as_headline,
    select_section_numbers,
    split_sections,
)
from kubedev.tools.slides.talk import can_be_talk, plan_talk
from kubedev.tools.slides.talk_html import talk_html
from tests.compatibility.old_labs.exercises import FROZEN
from tests.notebooks.labs import LABS

HERE = Path(__file__).parent


def text(source, *tags, slide="-"):
    return nbformat.v4.new_markdown_cell(
        source, metadata={"tags": list(tags), "slideshow": {"slide_type": slide}}
    )


def kubectl_call(arguments, output):
    return nbformat.v4.new_output("display_data", {KUBECTL_MIME: {"arguments": arguments, "output": output}})


def code(source, printed="", *tags, slide="-"):
    outputs = [nbformat.v4.new_output("stream", name="stdout", text=printed)] if printed else []
    if source.startswith("%kubectl "):
        outputs.append(kubectl_call(source.removeprefix("%kubectl "), printed))
    metadata = {"tags": list(tags), "slideshow": {"slide_type": slide}}
    return nbformat.v4.new_code_cell(source, outputs=outputs, metadata=metadata)


def tour(*titles):
    steps = [{"title": title, "caption": f"About {title}", "svg": "<svg/>", "file": ""} for title in titles]
    output = nbformat.v4.new_output("display_data", {VISUAL_MIME: {"steps": steps}})
    return nbformat.v4.new_code_cell("lab.tour()", outputs=[output])


def notebook(*cells):
    return nbformat.v4.new_notebook(cells=list(cells))


def headlines(*cells, **options):
    return [slide.headline for slide in plan_talk(notebook(*cells), HERE, **options).slides]


@pytest.mark.parametrize(("mode", "shows_helper"), [("read", False), ("all", True)])
def test_a_function_to_write_is_shown_without_its_helpers(mode, shows_helper):
    cell = code("def helper():\n    return 1\n\n\ndef admit(pod):\n    ...\n\n\nlab.check(admit)")
    cell.outputs = [nbformat.v4.new_output("display_data", {"text/html": '<div data-kubedev="check">'})]
    (slide,) = plan_talk(notebook(text("## Write it"), cell), HERE, mode).slides
    (listing,) = slide.visuals
    lines = [line.text for line in listing.lines]
    assert lines[-2:] == ["def admit(pod):", "    ..."]
    assert ("def helper():" in lines, listing.excerpt) == (shows_helper, not shows_helper)


def test_each_step_gets_a_slide_and_the_text_goes_in_the_notes():
    cells = text("## Story\n\nBefore."), tour("One", "Two"), text("After."), text("Ask this.", slide="notes")
    first, second = plan_talk(notebook(*cells), HERE).slides
    assert (first.headline, first.notes) == ("One", ["Before.", "About One"])
    assert (second.headline, second.notes) == ("Two", ["About Two", "After.", "Ask this."])
    assert "Ask this." in talk_html([second])
    assert "Ask this." not in talk_html([second], notes=False)


@pytest.mark.parametrize("mode", ["read", "all"])
def test_a_code_cell_for_instructors_goes_in_the_notes_and_gets_no_slide(mode):
    cells = text("## Story"), tour("One"), code("reveal_the_fix()", "fixed", slide="notes")
    slides = plan_talk(notebook(*cells), HERE, mode).slides
    assert "reveal_the_fix()" in talk_html(slides)
    assert not any(word in talk_html(slides, notes=False) for word in ("reveal_the_fix", ">fixed<"))


def test_a_manifest_takes_the_sentence_before_it_and_output_the_one_after_it():
    assert headlines(
        text("## Pods\n\nFirst. A pod needs `v1.2` here."),
        code("%%kubectl apply -f -\nkind: Pod", "pod/a created"),
        code("cluster = Cluster()"),
        code("%kubectl get pods", "a Pending"),
        text("So the pod is **stuck**. Later."),
    ) == ["A pod needs `v1.2` here", "The pod is stuck"]


def test_a_tag_picks_a_sentence_and_a_stale_tag_is_reported():
    before, after = text("## Pods\n\nThe node is full. Look."), text("It waits.")
    assert headlines(before, code("x", "1", "headline:is full"), after) == ["The node is full"]
    stale = code("x", "1", "headline:is empty")
    talk = plan_talk(notebook(before, stale, after), HERE)
    assert [slide.headline for slide in talk.slides] == ["It waits"]
    (warning,) = talk.warnings
    assert stale.id in warning
    assert "is empty" in warning


def test_a_highlight_that_matches_nothing_is_reported():
    cell = code("x", "web Pending", "highlight:Pending", "highlight:Running")
    (warning,) = plan_talk(notebook(text("## Pods"), cell), HERE).warnings
    assert cell.id in warning
    assert "Running" in warning


def test_cells_can_be_left_out_or_put_on_a_slide():
    table = text(
        "## Classes\n\nThere are two.\n\n| A | B |\n| - | - |\n| 1 | 2 |", "talk:show", "headline:two"
    )
    (slide,) = plan_talk(
        notebook(table, code("x", "1", "talk:skip"), code("y", "2", slide="skip")), HERE
    ).slides
    assert slide.headline == "There are two"
    assert "<table>" in slide.visuals[0].html


def test_code_options_show_all_cells_or_no_source():
    cells = text("## A\n\nText."), code("setup()"), code("%kubectl get pods", "none")

    def shown(option):
        slides = plan_talk(notebook(*cells), HERE, option).slides
        return [line.text for slide in slides for line in slide.visuals[0].lines]

    assert shown("all") == ["setup()", "$ kubectl get pods", "none"]
    assert shown("read") == ["$ kubectl get pods", "none"]
    assert shown("none") == ["none"]


SECTIONS = [text(source) for source in ("# Lab\n\nWhy?", "## One pod\n\nA.", "## Two pods\n\nB.")]
SECTIONS += [text("## Going deeper\n\nOptional.\n\n### Extra\n\nC.\n\n```yaml\n## not a heading\n```")]


def test_going_deeper_is_left_out_unless_asked_for():
    assert headlines(*SECTIONS) == ["Lab", "One pod", "Two pods"]
    assert headlines(*SECTIONS, deeper=True) == ["Lab", "One pod", "Two pods", "Extra"]
    assert headlines(*SECTIONS, sections=frozenset({2, 3})) == ["Lab", "Two pods", "Extra"]


@pytest.mark.parametrize(("wanted", "numbers"), [("2", {2}), ("1-3", {1, 2, 3}), ("one, deeper", {1, 3})])
def test_sections_are_picked_by_number_range_or_word(wanted, numbers):
    assert select_section_numbers(split_sections(notebook(*SECTIONS)), wanted) == numbers


@pytest.mark.parametrize("wanted", ["9", "0", "3-1", "1-99", "", "1,", "pod", "missing"])
def test_an_unknown_or_ambiguous_section_lists_the_choices(wanted):
    with pytest.raises(UnknownSectionError, match="1 One pod; 2 Two pods"):
        select_section_numbers(split_sections(notebook(*SECTIONS)), wanted)


def test_only_a_long_sentence_loses_its_last_clause():
    start = "The kubelet never takes a device away from a container"
    assert as_headline(f"{start}, so it runs.") == f"{start}, so it runs"
    assert as_headline(f"{start}, so it is up to your own monitoring to notice the failure.") == start


def test_long_output_is_cut_to_the_lines_that_the_text_mentions():
    filler = "".join(f"  other-{n}: {n}\n" for n in range(20))
    output = f"Name: node\nCapacity:\n{filler}  gpu: 4\nEvents:\n{filler}"
    listing = listings.terminal_listing([], output, "A headline", "Look for `gpu`.")
    assert [(line.text, line.role) for line in listing.lines] == [
        ("Capacity:", "plain"),
        ("  gpu: 4", "marked"),
    ]
    assert listing.excerpt
    assert not listings.terminal_listing([], "Name: node", "", "").excerpt


def test_a_wide_table_loses_only_its_empty_columns():
    rows = [
        ("NAME", "IP", "NODE", "NOMINATED NODE"),
        ("a", "<none>", "<none>", "<none>"),
        ("b", "<none>", "n1", "<none>"),
    ]
    listing = listings.terminal_listing(
        [], "\n".join("".join(cell.ljust(25) for cell in row) for row in rows), "", ""
    )
    assert [line.text.split() for line in listing.lines] == [["NAME", "NODE"], ["a", "<none>"], ["b", "n1"]]
    assert listing.excerpt


def test_a_table_that_would_wrap_gets_narrower_gaps_and_stays_aligned():
    rows = [("Name", "CPU Requests", "Age"), ("inference", "8 (50%)", "0s")]
    listing = listings.terminal_listing(
        [], "\n".join("  " + "".join(cell.ljust(50) for cell in row) for row in rows), "", ""
    )
    assert [line.text for line in listing.lines] == [
        "  Name       CPU Requests  Age",
        "  inference  8 (50%)       0s",
    ]


def test_headlines_and_output_stay_text():
    slides = plan_talk(
        notebook(text("## A"), code("x", "<img src=x>"), text("Use `<none>` & more.")), HERE
    ).slides
    html = talk_html(slides, notes=False)
    assert "&lt;img src=x&gt;" in html
    assert "<code>&lt;none&gt;</code> &amp; more" in html


def test_every_headline_tag_in_the_course_finds_its_sentence():
    warnings = {
        lab.name: plan_talk(notebooks.read_notebook(lab), lab.parent, deeper=True).warnings for lab in LABS
    }
    assert {name: found for name, found in warnings.items() if found} == {}


def test_released_labs_keep_their_layout():
    assert {can_be_talk(notebooks.read_notebook(lab)) for lab in FROZEN.glob("*.ipynb")} == {False}


@pytest.mark.parametrize("in_place", [False, True])
def test_an_edited_lab_is_built_as_it_is_on_disk_in_a_wheel_install(tmp_path, monkeypatch, in_place):
    packaged = tmp_path / "packaged"
    packaged.mkdir()
    shutil.copy(LABS[0], packaged)
    for module in (notebooks, command):
        monkeypatch.setattr(module, "packaged_labs_dir", lambda: packaged)
    monkeypatch.setattr(notebooks, "is_installed", lambda: True)
    monkeypatch.setattr(command, "record", lambda _path, document: (document, {}))
    edited = notebooks.read_notebook(LABS[0])
    edited.cells[0].source = "# My own title\n\nMy own question."
    path = (packaged if in_place else tmp_path) / LABS[0].name
    nbformat.write(edited, path)
    assert command.main([str(path), "--out", str(tmp_path)]) == 0
    assert "<h1>My own title</h1>" in (tmp_path / f"{path.stem}.html").read_text("utf-8")


def test_sections_are_listed_and_checked_without_running_the_lab(tmp_path, capsys):
    path, out = tmp_path / "mine.ipynb", tmp_path / "out"
    nbformat.write(notebook(*SECTIONS, code("1 / 0")), path)
    assert command.main([str(path), "--list", "--out", str(out)]) == 0
    assert "2  Two pods" in capsys.readouterr().out
    assert command.main([str(path), "--sections", "7", "--out", str(out)]) == 1
    assert "no section matches '7'" in capsys.readouterr().out
    assert list(out.iterdir()) == []


def test_each_kubectl_command_is_followed_by_its_own_output_and_nothing_else():
    cell = code("print('from Python')\n%kubectl get pods\n%kubectl get nodes", "from Python\npod-1\nnode-1\n")
    cell.outputs += [kubectl_call("get pods", "pod-1"), kubectl_call("get nodes", "node-1")]
    (slide,) = plan_talk(notebook(text("## Pods\n\nBoth exist."), cell), HERE).slides
    lines = [line.text for line in slide.visuals[0].lines]
    assert lines == ["$ kubectl get pods", "pod-1", "$ kubectl get nodes", "node-1"]


def test_a_long_list_item_of_a_lab_keeps_its_details_in_the_notes(tmp_path, monkeypatch):
    details = "This explanation goes on for a while. " * 5
    cell = text(f"## Rules\n\n1. **Size comes first.** {details}\n2. Age is next. It breaks ties.")
    cell.id = "rules"
    nbformat.write(notebook(cell), tmp_path / "90-rules.ipynb")
    monkeypatch.setattr("kubedev.tools.slides._additions.packaged_labs_dir", lambda: tmp_path)
    (slide,) = plan_talk(notebook(cell), HERE).slides
    shown = talk_html([slide], notes=False)
    assert "Size comes first." in shown
    assert "It breaks ties." in shown
    assert "goes on for a while" not in shown
    assert "goes on for a while" in talk_html([slide])


def test_an_author_can_type_a_headline_add_a_slide_and_highlight_words():
    output = code(
        "%kubectl events", "0/1 nodes: Insufficient <gpu>", "title:No GPU", "highlight:Insufficient <gpu>"
    )
    extra = text("#### Masks, briefly\n\nA mask is a set of nodes.", "talk:show")
    slides = plan_talk(notebook(text("## A"), output, extra), HERE).slides
    assert [slide.headline for slide in slides] == ["No GPU", "Masks, briefly"]
    assert "<mark>Insufficient &lt;gpu&gt;</mark>" in talk_html(slides)
    assert "A mask is a set" in slides[1].visuals[0].html


def test_a_highlight_tag_marks_a_line_of_a_manifest():
    manifest = "%%kubectl apply -f -\nkind: Job\nspec:\n  completions: 3\n  parallelism: 3"
    cells = text("## A"), text("Set `completions`."), code(manifest, "created", "highlight:parallelism: 3")
    ((listing,),) = (slide.visuals for slide in plan_talk(notebook(*cells), HERE).slides)
    assert [line.text for line in listing.lines if line.role == "marked"] == ["  parallelism: 3"]


def excerpt(manifest, nearby_text=""):
    (listing,) = listings.manifest_listings(yaml.dump(manifest, sort_keys=False), "", nearby_text)
    assert listing.excerpt
    return yaml.safe_load("\n".join(line.text for line in listing.lines))


def test_an_excerpt_of_a_manifest_has_no_empty_key_and_keeps_its_list_items_apart():
    containers = [{"image": "a:1", "name": "main"}, {"image": "b:1", "name": "sidecar"}]
    template = {"metadata": {"labels": {"app": "web", "tier": "front"}}, "spec": {"containers": containers}}
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template}
    assert excerpt({"apiVersion": "apps/v1", "kind": "Deployment", "spec": spec}) == {
        "kind": "Deployment",
        "spec": {"template": {"spec": {"containers": containers}}},
    }


def test_a_mentioned_key_whose_content_is_too_long_does_not_look_empty():
    manifest = {"kind": "ConfigMap", "data": {f"key-{n}": n for n in range(30)}}
    assert excerpt(manifest, "Look at `data`.") == {"kind": "ConfigMap", "data": "…"}


def test_notes_leave_out_instructions_for_the_notebook():
    prose = (
        "The GPU fails. Click a GPU to fix it. Replace the `...` and run the cell. This cell starts a pod."
    )
    cells = text("## Story"), tour("One"), text(prose), text("Click twice.", slide="notes")
    (slide,) = plan_talk(notebook(*cells), HERE).slides
    assert slide.notes == ["About One", "The GPU fails. The lab starts a pod.", "Click twice."]


def test_a_vote_has_notes_with_the_letter_of_the_answer():
    choices = [{"label": "Three", "feedback": "One is missing."}, {"label": "Four", "feedback": ""}]
    question = {"prompt": "How many?", "context": "", "data": [], "after": [], "explanation": "All count."}
    cell = code("lab.ask('count')")
    cell.outputs = [
        nbformat.v4.new_output("display_data", {VISUAL_MIME: {**question, "choices": choices, "correct": 1}})
    ]
    vote, _ = plan_talk(notebook(text("## Count"), cell), HERE).slides
    assert any("**B**: Four" in note for note in vote.notes)
    assert any("**A**: One is missing." in note for note in vote.notes)
    cells = text("## Count"), cell, text("Here is y."), code("y", "2")
    *_, following = slides = plan_talk(notebook(*cells), HERE).slides
    assert [slide for slide in slides if "Here is y." in slide.notes] == [following]


def test_a_tour_that_was_pasted_without_its_setup_is_reported():
    first, pasted = tour("One", "Two"), tour("One", "Two")
    (warning,) = plan_talk(notebook(text("## A"), first, text("## B"), pasted), HERE).warnings
    assert first.id in warning
    assert pasted.id in warning


@pytest.fixture
def own_notebook(tmp_path, monkeypatch):
    monkeypatch.setattr(command, "record", lambda _path, document: (document, {}))
    monkeypatch.setattr(command, "_misfits", lambda _slides, _args: [])  # It starts a browser.
    nbformat.write(notebook(*SECTIONS, code("%load_ext kubedev")), tmp_path / "mine.ipynb")
    return tmp_path / "mine.ipynb"


@pytest.mark.parametrize("words", ["nowhere", "pod"])
def test_a_headline_without_a_single_match_fails_but_the_deck_is_written(own_notebook, capsys, words):
    options = ["--headline", f"{words}=Not used", "--headline", "Two pods=A pair"]
    assert command.main([str(own_notebook), *options, "--out", str(own_notebook.parent)]) == 1
    assert "  One pod\n  Two pods" in capsys.readouterr().out
    html = own_notebook.with_suffix(".html").read_text("utf-8")
    assert ("One pod" in html, "A pair" in html, "Not used" in html) == (True, True, False)


def test_an_unknown_section_is_explained_and_nothing_is_written(own_notebook, capsys):
    out = own_notebook.parent / "out"
    assert command.main([str(own_notebook), f"{own_notebook}:9", "--combine", "--out", str(out)]) == 1
    assert "no section matches '9'" in capsys.readouterr().out
    assert list(out.iterdir()) == []


@pytest.mark.parametrize(
    ("sentence", "is_kept"),
    [
        ("A missing socket tells the plugin to start over.", True),
        ("The plugin has to register again to start over.", True),
        ("There are two more options.", True),
        ("You can run it again to start over.", False),
        ("Rerun it to start over.", False),
        ("The version is under **More options**.", False),
    ],
)
def test_the_notes_keep_a_sentence_that_only_sounds_like_an_instruction(sentence, is_kept):
    (slide,) = plan_talk(notebook(text(f"## Story\n\nFirst. {sentence}"), tour("One")), HERE).slides
    assert (sentence in slide.notes[0]) is is_kept
