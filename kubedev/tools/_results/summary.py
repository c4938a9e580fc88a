"""Count a class's answers to each question, and its results for each exercise."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from string import ascii_uppercase

from kubedev.lab.teaching._tasks import LabTasks, Task
from kubedev.tools._results.files import Student
from kubedev.views.picture import Table
from kubedev.views.texts import ui_text

OUTCOMES = ("solved on their own", "solved after opening the solution", "tried, not solved", "not tried")
DIAGNOSES = ("diagnosed on the first try", "not diagnosed on the first try")
NOT_ASKED = "not asked"

Labs = Sequence[tuple[LabTasks, Sequence[Task]]]


@dataclass(frozen=True)
class Answer:
    """A choice and the number of students who picked it first. `letter` is empty if it isn't one of the choices."""

    letter: str
    label: str
    count: int
    correct: bool


@dataclass(frozen=True)
class Item:
    """A question with its `answers`, or another task with the number of students for each of its `outcomes`.

    The `answers` of a diagnosis are the wrong ones, with the most common first.
    """

    task: Task
    title: str
    answers: Sequence[Answer] = ()
    outcomes: Mapping[str, int] = field(default_factory=dict)

    @property
    def answered(self) -> int:
        """The number of students who answered the question."""
        return sum(answer.count for answer in self.answers)

    @property
    def right(self) -> int:
        """The number of students whose first answer was right."""
        return sum(answer.count for answer in self.answers if answer.correct)


def started_labs(
    course: Sequence[LabTasks], students: Sequence[Student]
) -> list[tuple[LabTasks, list[Task]]]:
    """Return the labs in which any student has a result, each with its tasks.

    A result that belongs to none of a lab's tasks, such as one from an older notebook, gets a task of its own.
    """
    known, labs = {lab.number: lab for lab in course}, []
    for number in sorted({key[:2] for student in students for key in student.progress}):
        lab = known.get(number) or LabTasks(number, "", "Not in this course", "", 0, (), "", ())
        keys = {key for student in students for key in student.progress if key[:2] == number}
        claimed = {key for task in lab.tasks for key in lab.keys(task, keys)}
        others = [_unlisted_task(lab, key) for key in sorted(keys - claimed)]
        is_current = keys & claimed or any(task.optional for task in others)
        labs.append((lab, [*(lab.tasks if is_current else ()), *others]))
    return labs


def _unlisted_task(lab: LabTasks, key: str) -> Task:
    """Return the task of a result that no cell asks for: an older one, or an extra such as lab 19's incident 9."""
    task = Task("exercise" if key.endswith("-check") else "question", key, key, key, "", False)
    if key[2:].startswith(":diagnose:"):
        task = replace(task, kind="diagnosis")
    name = key.rpartition(":")[2].removesuffix("-check")
    if lab.lesson and name in lab.lesson.scenarios and ("check", name) not in lab.lesson.retired:
        return replace(task, name=name, title=name.replace("-", " ").capitalize(), optional=True)
    return task


def totals(lab: LabTasks, tasks: Sequence[Task], student: Student) -> Counter[str]:
    """Count a student's tasks outside "Going deeper" by kind, and under "KIND good" those that went well.

    A "repair" is an exercise that has a diagnosis, and a diagnosis only counts once it has been asked for.
    """
    counts: Counter[str] = Counter()
    excused = lab.excused(student.progress, student.entry)
    repairs = {task.name for task in tasks if task.kind == "diagnosis"}
    for task in tasks:
        result = lab.result(task, student.progress)
        is_expected = task in lab.tasks and task not in excused and task.kind != "diagnosis"
        if not task.optional and (is_expected or result is not None):
            kinds: list[str] = [task.kind]
            if task.kind == "exercise" and task.name in repairs:
                kinds.append("repair")
            for kind in kinds:
                counts.update({kind: 1, f"{kind} good": int(bool(result))})
    return counts


def totals_table(first_column: str, rows: Sequence[tuple[str, Counter[str]]]) -> Table:
    """Return a table of named totals, which the terminal and the web page both show."""
    columns = {"question": ui_text("progress.predictions"), "exercise": ui_text("progress.checks")}
    if any(counts["repair"] for _, counts in rows):
        columns |= {"diagnosis": "Diagnosed on the first try", "repair": "Repaired"}

    def cell(counts: Counter[str], kind: str) -> str:
        if kind == "diagnosis" and not counts[kind]:
            return NOT_ASKED if counts["repair"] else ""
        return "" if kind == "repair" and not counts[kind] else f"{counts[f'{kind} good']} of {counts[kind]}"

    cells = tuple((name, *(cell(counts, kind) for kind in columns)) for name, counts in rows)
    return Table("Totals", (first_column, *columns.values()), cells)


def class_totals(labs: Labs, students: Sequence[Student]) -> Table:
    """Return each student's totals in the labs that anyone in the class has started."""
    rows = [
        (student.label, sum((totals(*lab, student) for lab in labs), Counter[str]())) for student in students
    ]
    return totals_table(ui_text("progress.folder"), rows)


def outcome(lab: LabTasks, task: Task, student: Student) -> str:
    """Return how a student did on a task, in words."""
    key = lab.result_key(task, student.progress)
    result = student.progress.get(key)
    if task.kind == "diagnosis":
        return NOT_ASKED if result is None else DIAGNOSES[not result]
    if result is None and task in lab.excused(student.progress, student.entry):
        return NOT_ASKED
    if task.kind == "question":
        return "not answered" if result is None else "right" if result else "wrong"
    if result:
        return OUTCOMES[bool(student.field(key, "solution_opened"))]
    return OUTCOMES[3 if result is None else 2]


def summarize(lab: LabTasks, tasks: Sequence[Task], students: Sequence[Student]) -> Iterator[Item]:
    """Yield a lab's questions and exercises with the class's results. Optional ones appear if anyone tried them."""
    repairs = {task.name for task in tasks if task.kind == "diagnosis"}
    for task in tasks:
        if task.optional and all(lab.result(task, student.progress) is None for student in students):
            continue
        if task.kind == "question":
            yield _question(lab, task, students)
            continue
        counts = Counter(outcome(lab, task, student) for student in students)
        outcomes = {each: counts[each] for each in (*OUTCOMES, *DIAGNOSES, NOT_ASKED) if counts[each]}
        if task.kind == "diagnosis":
            missed = (student for student in students if student.progress.get(task.key) is False)
            wrong = Counter(str(student.field(task.key, "first") or "Not recorded") for student in missed)
            answers = [Answer("", label, count, False) for label, count in wrong.most_common()]
            yield Item(task, f"{task.title}: diagnosis", answers, outcomes)
        else:
            title = f"{task.title}: repair" if task.name in repairs else task.title
            yield Item(task, title, outcomes=outcomes)


def _question(lab: LabTasks, task: Task, students: Sequence[Student]) -> Item:
    build = lab.lesson.questions.get(task.name) if lab.lesson else None
    question = build() if build else None
    labels = [choice.label for choice in question.choices] if question else []
    correct = question.correct.label if question else "A right answer"
    counts: Counter[str] = Counter()
    for student in students:
        if task.key in student.progress:
            first = student.field(task.key, "first")
            wrong = first if first in labels and first != correct else "A wrong answer that wasn't recorded"
            counts[correct if student.progress[task.key] else wrong] += 1
    letters = dict(zip(labels, ascii_uppercase, strict=False))
    answers = [
        Answer(letters.get(each, ""), each, counts[each], each == correct) for each in {**letters, **counts}
    ]
    return Item(task, question.prompt if question else task.title, answers)
