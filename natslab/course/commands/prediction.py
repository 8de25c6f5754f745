"""`%%natslab predict` and `%%natslab answer`: the learner predicts a result, and the server decides."""

from __future__ import annotations

import html
import json
import re
from typing import TYPE_CHECKING

import click

from natslab._util.files import load_json
from natslab._util.varying import mark_varying
from natslab.commands.common.card import Card, heading_html, inline_markdown
from natslab.commands.common.context import Context
from natslab.commands.common.flags import flag
from natslab.commands.common.registry import NATSLAB, parse_command
from natslab.commands.common.shell_words import find_expressions
from natslab.course.commands import attendance, evidence
from natslab.course.commands.evidence import Evidence
from natslab.course.commands.interference import explain_unscored
from natslab.course.commands.lessons import current_edition
from natslab.course.commands.stopped_lab import refuse_stopped_lab
from natslab.course.lessons import editions, outdated, predictions, progress
from natslab.course.lessons.predictions import Answer, Prediction
from natslab.errors import CommandError
from natslab.runtime.session import Session, current_session

if TYPE_CHECKING:
    from natslab.course.commands.class_cards import Poll

_PICTURE_ACTION = "\tpicture"  # no option begins with a tab
_GUESS_ACTION = "\tguess"  # followed by the whole guess, one choice per line

# Only the workbench knows the card's cell, so it alone shows this button and handles its click.
_REPEAT = (
    '<button class="nl-reset" title="Rewind the lab to the start of this experiment. '
    'Your prediction stays.">Reset this experiment</button>'
)

_INSTRUCTIONS = {
    "one": "Choose one answer, then run the next cell.",
    "several": "Select every answer that applies, then run the next cell.",
    "order": "Select the options in the order that you expect, then run the next cell.",
    "number": "Type a number, then run the next cell.",
}


def _paragraphs_html(*lines: str) -> str:
    """Return an HTML paragraph for each of the lines that is not empty."""
    return "".join(f"<p>{inline_markdown(line)}</p>" for line in lines if line)


class PredictionCard(Card):
    """The card of a prediction. It shows the question until an AnswerCard takes over with the result."""

    def __init__(self, prediction: Prediction, place: str = "") -> None:
        """Create the card; `place` gives its position, such as "2 of 3 in this lesson"."""
        super().__init__()
        self.prediction, self.place = prediction, place
        self.answer: Answer | None = None
        self.has_answer_card = False
        self._poll: Poll | None = None

    def poll(self) -> Poll | None:
        """Return the prediction's Poll, creating it if the session has joined a live class; else None.

        The Poll is kept on the card, and returned even after the class was left. Creating it sends a
        learner's existing vote. May rejoin the class from a stored ticket.
        """
        with self._session.activate() as session:
            is_open = session.state(PredictionCards).get(self.prediction.id) is self  # a recall is private
            member = attendance.resume() if is_open else None
        if member is not None and (self._poll is None or self._poll.member is not member):
            from natslab.course.commands.class_cards import Poll

            self._poll = Poll(member, self.prediction, self)
        return self._poll

    def say(self, what: str) -> None:
        """Toggle the learner's choice, unless the prediction is answered, and notify the class's poll.

        The workbench's own card replaces the whole guess. Any other action only goes to the poll.
        """
        if self.answer is None and what.startswith(_GUESS_ACTION):
            self.prediction.replace_guess(what.split("\n")[1:])
        elif self.answer is None and not what.startswith("\t"):
            self.prediction.choose(what)
        if poll := self.poll():
            poll.on_choice(what)

    def text(self) -> str:
        """Return the question and its options, without the learner's choice, so that it is deterministic."""
        prediction = self.prediction
        return "\n".join([prediction.text, *(f"  - {option}" for option in prediction.options)])

    def json(self) -> dict[str, object]:
        """Return a dict with the question, its options, the prediction ("said") and the result ("seen")."""
        seen = self.answer.seen if self.answer else None
        return {
            "question": self.prediction.question,
            "options": self.prediction.options,
            "said": self.prediction.guess,
            "seen": seen,
        }

    def html(self, live: bool) -> str:
        """Return the card's HTML; a teacher's live card also has the votes of the class.

        Once an AnswerCard shows the question, the live card only points to it. Does not create the poll.
        """
        votes = self._poll.html() if self._poll and live else ""
        if live and self.has_answer_card:
            text = (
                inline_markdown(self.prediction.question)
                if votes
                else "The question and its result are below."
            )
            return f'{self._title_html()}<p class="nl-soft">{text}</p>{votes}'
        return self.without_votes(live) + votes

    def without_votes(self, live: bool, heading: str = "") -> str:
        """Return the HTML of the question and options; a live, answered card adds verdict and reasons."""
        prediction, answer, mark = self.prediction, self.answer, ""
        if answer is not None and live:
            intro, headline = prediction.text, answer.describe_result()
            if prediction.guess:
                outcome, state = ("Correct.", "right") if answer.right else ("Incorrect.", "wrong")
                mark = f'<strong class="nl-outcome nl-{state}">{outcome}</strong> '
                mark += f'<span class="nl-guess">{inline_markdown(answer.describe_guess())}</span> '
            footer = _paragraphs_html(answer.describe_band(), *answer.explanations())
        else:
            intro, headline = prediction.setting, prediction.question
            footer = f'<p class="nl-soft nl-how">{self._instructions()}</p>' if live else ""
        intro_html = f'<p class="nl-soft">{inline_markdown(intro)}</p>' if intro else ""
        question = f'<p class="nl-main">{mark}{inline_markdown(headline)}</p>'
        return f"{heading or self._title_html()}{intro_html}{question}{self._options_html(live)}{footer}"

    def _title_html(self) -> str:
        """Return the HTML of the card's heading: "Prediction" and its position in the lesson."""
        return heading_html("Prediction", self.place)

    def _instructions(self) -> str:
        """Return the HTML that tells the learner what to do next: choose, or run the next cell."""
        if not self.prediction.guess:
            return f"{_INSTRUCTIONS[self.prediction.kind]} The answer will come from the server."
        return "<strong>Now run the next cell.</strong> Until then you can change your mind."

    def _options_html(self, live: bool) -> str:
        """Return the options as HTML: buttons or a number field if `live`, otherwise a plain list."""
        prediction = self.prediction
        if not live:
            items = "".join(f"<li>{inline_markdown(option)}</li>" for option in prediction.options)
            return f"<ul>{items}</ul>" if items else ""
        items = "".join(map(self._option_html, range(len(prediction.options)))) or self._input_html()
        return f'<ul class="nl-options">{items}</ul>'

    def _input_html(self) -> str:
        """Return the HTML of the number field, disabled once answered; "" if answered while empty."""
        if self.answer and not self.prediction.guess:
            return ""
        value, name = html.escape("".join(self.prediction.guess)), html.escape(self.prediction.question)
        disabled = " disabled" if self.answer else ""
        return (
            f'<li><input data-say="" inputmode="decimal" value="{value}" aria-label="{name}"{disabled}></li>'
        )

    def _option_html(self, i: int) -> str:
        """Return the HTML button for option `i`, marked if it was predicted or observed."""
        prediction, answer, option = self.prediction, self.answer, self.prediction.options[i]
        all_numeric = all(text.isdecimal() for text in prediction.options)  # a number is its own shortcut key
        chosen, observed = option in prediction.guess, answer is not None and option in answer.actual_choices
        missed = answer is not None and chosen and not observed and not answer.right
        if (
            answer is not None and prediction.kind == "order" and chosen
        ):  # every option occurs, so compare positions
            missed = answer.seen[prediction.guess.index(option) :][:1] != [option]
        classes = {"nl-figure": all_numeric, "nl-said": chosen, "nl-seen": observed, "nl-missed": missed}
        position = (
            f"{prediction.guess.index(option) + 1}." if prediction.kind == "order" and chosen else str(i + 1)
        )
        key = (
            ""
            if all_numeric or (answer is not None and prediction.kind != "order")
            else f"<kbd>{position}</kbd>"
        )
        caption = ""
        if answer is not None and prediction.guess and (chosen or observed):
            label = "✗ your prediction" if missed else "✓ your prediction" if chosen else "✓ actual result"
            caption = f"<small>{label}</small>"
        return (
            f'<li><button class="{" ".join(name for name, applies in classes.items() if applies)}" '
            f'data-say="{html.escape(option)}" data-key="{option if all_numeric else i + 1}" '
            f'aria-pressed="{str(chosen).lower()}"{" disabled" if answer else ""}>'
            f"{inline_markdown(option)}{key}</button>{caption}</li>"
        )


class AnswerCard(Card):
    """The card that `%%natslab answer` shows: the prediction with its result and a link to the evidence."""

    def __init__(
        self, prediction_card: PredictionCard, answer: Answer, seen_in: Evidence | None = None
    ) -> None:
        super().__init__()
        self.prediction_card, self.answer, self.seen_in = prediction_card, answer, seen_in
        self.opened = False  # whether the picture is expanded

    def say(self, what: str) -> None:
        """Handle the picture button: show the evidence in an open view, or else toggle it on the card.

        Sets `opened`; an open picture is closed. Other choices are ignored.
        """
        if what == _PICTURE_ACTION and self.seen_in is not None:
            self.opened = not self.opened and not self.seen_in.show()

    def text(self) -> str:
        """Return the verdict, with the result and any prediction, followed by the reasons."""
        return "\n".join([self.answer.verdict(), *self.answer.explanations()])

    def json(self) -> dict[str, object]:
        """Return the prediction's JSON, plus whether the prediction was "right"."""
        return {**self.prediction_card.json(), "right": self.answer.right}

    def html(self, live: bool) -> str:
        """Return the card's HTML. Without a kernel the answer is collapsed, so a reader can still guess."""
        if live:
            return self.prediction_card.without_votes(True, heading_html("Result")) + self._picture_html()
        answer = self.answer
        paragraphs = _paragraphs_html(
            answer.describe_result(), answer.describe_band(), *answer.explanations()
        )
        return f"<details><summary>Answer</summary>{paragraphs}</details>"

    def _picture_html(self) -> str:
        """Return the HTML of the picture button and, if it is open, the picture; "" without evidence."""
        if self.seen_in is None:
            return ""
        label = "Close the picture" if self.opened else "Show it in the picture"
        row = f'<p class="nl-row"><button data-say="{_PICTURE_ACTION}">{label}</button></p>'
        return row + (f'<div class="nl-proof">{self.seen_in.svg()}</div>' if self.opened else "")


class UnscoredCard(AnswerCard):
    """The result of an experiment that did not run as its question assumes. It does not judge the guess."""

    def __init__(self, prediction_card: PredictionCard, answer: Answer, cause: str) -> None:
        """Create the card; `cause` is a sentence about what may have interfered."""
        super().__init__(prediction_card, answer)
        self.reason = f"The experiment did not run as the question assumes. {cause}"

    def text(self) -> str:
        """Return the verdict, and why it does not count."""
        return f"{self.answer.verdict()}\nNot scored. {self.reason}"

    def json(self) -> dict[str, object]:
        """Return the prediction's JSON with the result; "right" is None."""
        return {**self.prediction_card.json(), "seen": self.answer.seen, "right": None}

    def html(self, live: bool) -> str:
        """Return the card's HTML, without the explanations, which describe the intended experiment."""
        verdict = inline_markdown(self.answer.verdict())
        row = f'<p class="nl-row">{_REPEAT}</p>' if live else ""
        return (
            f'{heading_html("Result")}<p class="nl-main nl-unscored">'
            f'<strong class="nl-outcome">Not scored.</strong> {verdict}</p>'
            f"<p>{inline_markdown(self.reason)}</p>{row}"
        )


class PredictionCards(dict[str, PredictionCard]):
    """A session's prediction cards, by the prediction's name."""


@NATSLAB.verb("predict", example="%%natslab predict copies", records="", takes_body=True)
@click.argument("name")
def predict(context: Context, name: str) -> PredictionCard:
    """Ask the learner to predict a result. The cell body has the question, then one option per line.

    Write options as `- 5` for a single-choice question, `- [ ] billing` for a multiple-choice question, or
    `1. sent` for an ordering question. If there are no options, the learner types a number. Answering is
    optional, and the notebook does not wait for an answer.
    """
    if context.body is None:
        raise CommandError(
            "A prediction needs a question.",
            f"Write the question in the cell body, below the line %%natslab predict {name}",
        )
    cards = context.session.state(PredictionCards)
    prediction, previous = predictions.parse_prediction(name, context.body), cards.get(name)
    if previous is not None and previous.answer is None:
        prediction.carry_over(previous.prediction)
    _adopt_stored_guess(prediction)
    card = cards[name] = PredictionCard(prediction, _describe_position(name))
    card.poll()
    return card


def _adopt_stored_guess(prediction: Prediction) -> None:
    """Set the guess that the learner made in the workbench before the cell ran, if there is one."""
    from natslab.playback.card import running_cell_metadata

    match running_cell_metadata().get(editions.PREDICTION_KEY):
        case {"guess": [*choices]}:
            prediction.replace_guess([str(choice) for choice in choices])


def _describe_position(name: str) -> str:
    """Return "N of M in this lesson" for a prediction; "" if no lesson is running or it lacks that name."""
    names = [item.id for item in outdated.list_exercises(current_edition()) if item.kind == "bet"]
    return f"{names.index(name) + 1} of {len(names)} in this lesson" if name in names else ""


@NATSLAB.verb("answer", example="%%natslab answer copies {=count}", records="", takes_body=True)
@click.argument("name")
@click.argument("seen", nargs=-1)
@flag(
    "--band",
    metavar="FROM-TO",
    help="range of predictions that count as correct, for a result that varies between runs",
)
def answer(context: Context, name: str, seen: tuple[str, ...], band: str | None) -> AnswerCard:
    """Compare the learner's prediction with the actual result.

    Pass the result as one or more values, such as `{=view.state.last.receivers}`. The cell body may contain a
    sentence in which {} is replaced by the result, followed by one explanation per option, such as `1: One
    copy leaves the publisher.` The prediction is not scored if a click or another cell has changed the
    result.
    """
    cards = context.session.state(PredictionCards)
    if name not in cards:
        raise CommandError(
            f"The prediction question {name} has not been shown in this kernel yet.",
            f"First run the cell that starts with %%natslab predict {name}, then run the cells below it.",
        )
    card = cards[name]
    if _follows_prediction_directly(name):
        raise CommandError(
            "There is no result to compare yet, because no cell has run since the prediction.",
            "First run the cells between the prediction and this cell.",
        )
    if not seen and card.prediction.kind != "several":
        raise CommandError(
            f"The actual result for the prediction {name} is missing.",
            f"Pass the observed value as an argument, for example: %%natslab answer {name} {{=count}}",
        )
    # The previous cell may have computed the result.
    refuse_stopped_lab(context, *find_expressions(context.raw_text), *context.session.cells()[-2:-1])
    observed = predictions.parse_answer(
        card.prediction, _flatten_values(seen), context.body or "", band or ""
    )
    if cause := explain_unscored(context.session, observed):
        return UnscoredCard(card, observed, cause)
    is_new = card.answer is None  # a repeated experiment shows the result of the same guess again
    card.answer = observed
    card.has_answer_card = True
    card.again()
    result = AnswerCard(card, card.answer, evidence.find_evidence(context.raw_text))
    if is_new and card.prediction.guess and (lesson := progress.current_lesson()) is not None:
        note = progress.Record(
            lesson.name[:2], "bet", name, card.answer.right, card.prediction.text,
            choice=", ".join(card.prediction.guess), seen=card.answer.describe_result(),
            values=card.answer.seen,
        )  # fmt: skip
        if problem := progress.append_record(lesson.parent, note):
            result.warn(problem)
    if observed.band is not None:
        mark_varying("in band", json.dumps([repr(result), observed.template]))
    return result


def evaluate_answer(session: Session, source: str) -> Answer:
    """Return the result of a `%%natslab answer` cell, without scoring or showing it. Raises CommandError."""
    line, _, body = source.lstrip().partition("\n")
    values = parse_command(line).values
    if (card := session.state(PredictionCards).get(values.get("name", ""))) is None:
        raise CommandError("The prediction has not been shown in this kernel yet.", "Run its cell first.")
    return predictions.parse_answer(
        card.prediction, _flatten_values(values["seen"]), body, values["band"] or ""
    )


def _follows_prediction_directly(name: str) -> bool:
    """Return whether the cell that ran just before this one is this prediction's `predict` cell."""
    cells = current_session().cells()
    return len(cells) > 1 and re.match(rf"%%natslab predict\s+{re.escape(name)}\s*\n", cells[-2]) is not None


def _flatten_values(args: tuple[str, ...]) -> list[str]:
    """Return the arguments as a list of strings, expanding any JSON list, as `{=a_list}` produces."""
    values: list[str] = []
    for arg in args:
        try:
            parsed = load_json(arg) if arg.startswith("[") else arg
        except ValueError:
            parsed = arg
        values += map(str, parsed) if isinstance(parsed, list) else [arg]
    return values
