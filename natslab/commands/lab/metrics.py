"""`%natslab metrics`: Prometheus metrics, a dashboard and alerting rules."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import click

from natslab import frontend
from natslab._util.text import command
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, REPLACE, flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.commands.lab.attach import TARGET_FLAGS, connect_external
from natslab.errors import CommandError
from natslab.loop import run
from natslab.operations.survey.source import POLL_INTERVAL


@NATSLAB.verb("metrics", example="%natslab metrics", records="")
@TARGET_FLAGS
@flag(
    "--dir",
    "folder",
    type=FILE,
    help="write prometheus.yml, nats-rules.yml and dashboard.html to this folder",
)
@flag(
    "--port", type=click.IntRange(1, 65535), help="port to listen on, on 127.0.0.1 (default: any free port)"
)
@flag(
    "--speed",
    type=float,
    help="divide the alerting rules' durations by this factor (default: 60 in a lab, otherwise 1)",
)
@switch("--rules", help="only show the Prometheus rule file")
@switch("--stop", help="stop collecting and serving metrics")
@REPLACE
def metrics(
    context: Context,
    /,
    target: str | None,
    folder: Path | None,
    port: int | None,
    speed: float | None,
    rules: bool,
    stop: bool,
    force: bool,
    **flags: Any,
) -> Text:
    """Serve Prometheus metrics and a dashboard, and evaluate twelve alerting rules.

    Metric names and labels match those of nats-surveyor and prometheus-nats-exporter. The endpoint listens on
    127.0.0.1 and requires a token, which is included in the files written by --dir.

    If you give an address or run the command in a terminal, it prints the metrics once and exits. Add --dir
    to keep serving them until you interrupt the command.
    """
    from natslab.operations.metrics.folder import check_folder
    from natslab.operations.metrics.scraping.rules import RULES, format_rule_file

    active = context.session.target().served if context.session.lab or context.session.remote else None
    if rules:
        return Text(format_rule_file(active.rules.values() if active else RULES).rstrip())
    if stop:
        if active:
            active.close()
        return Text("No metrics are served now.")
    if folder is not None:
        check_folder(folder, force)
    if target or any(flags.values()) or frontend.streams_output():
        if port and folder is None:
            raise CommandError(
                "The metrics endpoint requires an access token, which you can get only from the files "
                "that --dir writes.",
                "Add --dir, for example: --dir monitoring",
            )
        with connect_external(target, None, POLL_INTERVAL, flags) as attached:
            served = attached.metrics(speed=speed, port=port)
            if folder is not None:
                served.write(folder, force=force)
                click.echo(f"Serving until interrupted.\n{_usage_hint(folder)}", err=True)
                run(asyncio.Event().wait())
            return Text(served.text().rstrip())
    served = context.session.target().metrics(speed=speed, port=port)
    if folder is not None:
        served.write(folder, force=force)
    pace = "in real time" if served.speed == 1 else f"at {served.speed:g} times their speed"
    instructions = (
        _usage_hint(folder) if folder else "For Prometheus and a browser: %natslab metrics --dir monitoring"
    )
    return Text(
        f"Metrics are served, and {len(RULES)} rules run {pace}: %natslab view alerts\n{instructions}"
    )


def _usage_hint(folder: Path) -> str:
    """Return instructions for opening the dashboard in `folder`, or running Prometheus with its files."""
    line = command("prometheus --web.listen-address 127.0.0.1:9090 --config.file", folder / "prometheus.yml")
    return f"Open {folder / 'dashboard.html'} in a browser, or run: {line}"
