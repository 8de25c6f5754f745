"""The text of the overview. It omits figures that change from one poll to the next."""

from __future__ import annotations

from natslab._util.text import format_int, spell_number
from natslab.drawing.text import first_fitting, sanitize_text, short_name
from natslab.tape.overview import Finding, Overview
from natslab.views._contract import Table, describe_outage
from natslab.views._counts import list_some
from natslab.views._findings import format_rule
from natslab.views._notes import fill_note
from natslab.views.overview.state import MAX_LISTED, MAX_ROWS, State

#: The kinds of finding that the headline names, as in 'Consumer “billing” needs attention.'
_NOUNS = ("server", "stream", "consumer", "client", "service", "subject", "account", "gateway", "leafnode")
COLUMNS = ["Name", "Kind", "Finding", "To investigate"]
#: The rules that suggest further servers, of which nothing is known.
_UNSEEN = ("no meta leader", "route down", "gateway down", "separate systems")


def _describe_servers(overview: Overview) -> str:
    """Return a sentence on whether the servers are up, followed by a space; "" if that is unknown."""
    if down := sum(not node.up for node in overview.servers):
        return "One server is not responding. " if down == 1 else "Several servers are not responding. "
    if (
        overview.all_servers
        and not overview.unreached
        and not any(f.rule in _UNSEEN for f in overview.problems)
    ):
        return "The server is up. " if len(overview.servers) == 1 else "All servers are up. "
    return ""


def headline(overview: Overview) -> str:
    """Return one or two sentences on whether the servers are up and which problem is most urgent."""
    findings, servers = overview.problems, _describe_servers(overview)
    if not findings:
        return servers + _describe_no_problems(overview)
    first, count = short_name(findings[0].name), spell_number(len(findings))
    problems = f"{count.capitalize()} problems need attention, starting with “{first}”."
    noun = findings[0].kind.partition(" ")[0].rstrip(",")
    kind = f"{noun.capitalize()} " if noun in _NOUNS else ""
    problems = problems if len(findings) > 1 else f"{kind}“{first}” needs attention."
    return first_fitting(servers + problems, problems)


def _describe_no_problems(overview: Overview) -> str:
    """Return a sentence for an overview without problems, which names the main reason for doubt.

    Some checks are always left out, so even the best result speaks only of those that ran.
    """
    if not overview.complete:
        return "The check is incomplete because reports are missing."
    if overview.has_failed_plugin:
        return "The check is incomplete because a plugin failed."
    if not all(node.up for node in overview.servers):
        return "No other problem is confirmed so far."
    if overview.findings:
        return f"No problem is confirmed, but see the {'note' if len(overview.findings) == 1 else 'notes'}."
    if overview.unreached or not overview.all_servers:
        return (
            f"No problems were found, but {'some' if overview.unreached else 'the'} servers were not checked."
        )
    return "The checks that ran found no problems."


def coverage(checked: list[str], unchecked: list[str]) -> list[str]:
    """Return a sentence on what was checked and one on what was not, leaving out an empty one."""
    parts = (("Checked", checked), ("Not checked", unchecked))
    return [f"{title}: {'; '.join(phrases)}." for title, phrases in parts if phrases]


def describe(state: State) -> tuple[str, str]:
    """Return the headline for the newest report, and a note on the filter or the first findings."""
    if (overview := state.current) is None or not overview.servers:
        return describe_outage(state) or "No server has reported yet, so nothing could be checked.", ""
    notes = ["Only findings that match your filter are shown."] if state.of else []
    if unreported := [short_name(name) for name in state.unreported]:
        notes.append(f"No report has arrived from {list_some(unreported, 2)}.")
    sentence, leaderless = headline(overview), _describe_leaderless(overview)
    if leaderless and not overview.problems:  # a finding waits for longer than an election takes
        sentence = first_fitting(_describe_servers(overview) + leaderless, leaderless)
    elif leaderless and not any(f.rule == "stream missing" for f in overview.problems):
        notes.append(leaderless)
    if not state.detail:
        notes += [
            f"No longer reported: {short_name(f.name)} ({format_rule(f.rule)})." for f in state.resolved
        ]
        notes += [f"{short_name(f.name)}: {sanitize_text(f.sentence)}" for f in state.findings[:2]]
    return sentence, fill_note(state, notes)


def _describe_leaderless(overview: Overview) -> str:
    """Return a sentence that names the streams without a responding leader; "" if there are none."""
    names = [short_name(name) for name in overview.leaderless]
    subject = f"Streams {list_some(names, 2)} have" if names[1:] else f"Stream {''.join(names)} has"
    return f"{subject} no responding leader." if names else ""


def finding_cells(finding: Finding) -> list[str]:
    """Return a finding's table cells in the order of COLUMNS, sanitised for display."""
    sentence = f"Note: {finding.sentence}" if finding.level == "note" else finding.sentence
    return [sanitize_text(text) for text in (finding.name, finding.kind, sentence, finding.line)]


def table(state: State) -> Table:
    """Return a table with a row per finding, most urgent first; those beyond MAX_LISTED are counted."""
    findings = state.findings
    rows = [finding_cells(finding) for finding in findings[:MAX_LISTED]]
    if len(findings) > MAX_LISTED:
        rows.append([f"and {format_int(len(findings) - MAX_LISTED)} more", "", "", ""])
    return Table(COLUMNS, rows, [f"finding/{i + 1}" if i < MAX_ROWS else "more" for i in range(len(rows))])
