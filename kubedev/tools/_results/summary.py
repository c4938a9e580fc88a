"""Count a class's answers to each question, and its results for each exercise."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from string import ascii_uppercase

from kubedev.lab.teaching._tasks import LabTasks, Task
from kubedev.tools._results.files import Student

OUTCOMES = ("solved on their own", "solved after opening the solution", "tried, not solved", "not tried")


@dataclass(frozen=True)
class Answer:
    """A choice and the number of students who picked it first. `letter` is empty if it isn't one of the choices."""

    letter: str
    label: str
    count: int
    correct: bool


@dataclass(frozen=True)
class Item:
    """A question with its `answers`, or an exercise with the number of students for each of the `OUTCOMES`."""

    task: Task
    title: str
    answers: Sequence[Answer] = ()
    outcomes: Sequence[int] = ()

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
        older = [
            Task("exercise" if key.endswith("-check") else "question", key, key, key, "", False)
            for key in sorted(keys - claimed)
        ]
        labs.append((lab, [*(lab.tasks if keys & claimed else ()), *older]))
    return labs


def totals(lab: LabTasks, tasks: Sequence[Task], progress: Mapping[str, bool]) -> Counter[str]:
    """Count a student's results outside "Going deeper", with the keys that `count_results` describes."""
    counts: Counter[str] = Counter()
    for task in tasks:
        result, kind = lab.result(task, progress), "prediction" if task.kind == "question" else "check"
        if not task.optional and (task in lab.tasks or result is not None):
            counts.update({kind: 1, f"{kind} good": int(bool(result))})
    return counts


def outcome(lab: LabTasks, task: Task, student: Student) -> str:
    """Return how a student did on a task, in words."""
    key = lab.result_key(task, student.progress)
    result = student.progress.get(key)
    if task.kind == "question":
        return "not answered" if result is None else "right" if result else "wrong"
    if result:
        return OUTCOMES[bool(student.field(key, "solution_opened"))]
    return OUTCOMES[3 if result is None else 2]


def summarize(lab: LabTasks, tasks: Sequence[Task], students: Sequence[Student]) -> Iterator[Item]:
    """Yield a lab's questions and exercises with the class's results. Optional ones appear if anyone tried them."""
    for task in tasks:
        if task.optional and all(lab.result(task, student.progress) is None for student in students):
            continue
        if task.kind == "question":
            yield _question(lab, task, students)
        else:
            counts = Counter(outcome(lab, task, student) for student in students)
            yield Item(task, task.title, outcomes=[counts[each] for each in OUTCOMES])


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
