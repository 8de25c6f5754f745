"""Keep the import paths of earlier releases working: each gives the very module that replaced it."""

from __future__ import annotations

import importlib
import importlib.machinery
import importlib.util
import sys
from collections.abc import Sequence
from types import CodeType, ModuleType

#: Former path -> current path. A package takes its submodules along; if one of them moved on its own,
#: list it under the package's current path.
MOVED = {
    "natslab._util.lazy_aiohttp": "natslab._patches.lazy_aiohttp",
    "natslab._util.sockets": "natslab._system.connections",
    "natslab.attached": "natslab.runtime.attached",
    "natslab.auth.lab_operator": "natslab.servers.cluster.operator",
    "natslab.authoring": "natslab.course.authoring",
    "natslab.bench": "natslab.tools.bench",
    "natslab.challenges": "natslab.course.challenges",
    "natslab.checks": "natslab.course.crash_tests",
    "natslab.classroom": "natslab.course.classroom",
    "natslab.cli.lazy_imports": "natslab._patches.lazy_imports",
    "natslab.clinic": "natslab.course.practice_systems.clinic",
    "natslab.commands.cli": "natslab.commands.common",
    "natslab.commands.common.config_schema": "natslab.commands.jetstream.config_schema",
    "natslab.commands.common.config_text": "natslab.commands.jetstream.config_text",
    "natslab.commands.common.config_value": "natslab.commands.jetstream.config_value",
    "natslab.commands.common.consumer_lookup": "natslab.commands.jetstream.consumer_lookup",
    "natslab.commands.common.info": "natslab.commands.jetstream.info",
    "natslab.commands.common.info_pairs": "natslab.commands.jetstream.info_pairs",
    "natslab.commands.common.json_view": "natslab.commands.jetstream.json_view",
    "natslab.commands.common.leader_balance": "natslab.commands.jetstream.leader_balance",
    "natslab.commands.common.leadership": "natslab.commands.jetstream.leadership",
    "natslab.commands.common.names": "natslab.commands.jetstream.names",
    "natslab.commands.common.qualified_names": "natslab.commands.jetstream.qualified_names",
    "natslab.commands.common.replication": "natslab.commands.jetstream.replication",
    "natslab.commands.common.unreachable": "natslab.commands.jetstream.unreachable",
    "natslab.commands.context.verbs": "natslab.commands.context.manage",
    "natslab.commands.core.error_codes": "natslab.commands.diagnose.error_codes",
    "natslab.commands.deploy.deployable": "natslab.operations.deployment.exporting.deployable",
    "natslab.commands.deploy.export": "natslab.operations.deployment.exporting.export",
    "natslab.commands.deploy.helm_values": "natslab.operations.deployment.exporting.helm_values",
    "natslab.commands.deploy.lab_internals": "natslab.operations.deployment.exporting.lab_internals",
    "natslab.commands.deploy.server_files": "natslab.operations.deployment.exporting.server_files",
    "natslab.commands.deploy.variables": "natslab.operations.deployment.exporting.variables",
    "natslab.commands.lab.diagnose": "natslab.commands.diagnose.doctor",
    "natslab.commands.lab.play": "natslab.course.commands.play",
    "natslab.commands.learning": "natslab.course.commands",
    "natslab.commands.results": "natslab.commands.common.results",
    "natslab.commands.schema.verbs": "natslab.commands.schema.manage",
    "natslab.commands.server.ask": "natslab.commands.server.polling",
    "natslab.completion": "natslab.cli.completion",
    "natslab.course.authoring.nbval_history": "natslab.course.authoring.nbval_plugin",
    "natslab.course.authoring.verbs": "natslab.course.authoring.commands",
    "natslab.course.commands.card": "natslab.commands.common.card",
    "natslab.deployment": "natslab.operations.deployment",
    "natslab.doctor": "natslab.operations.doctor",
    "natslab.drill": "natslab.testing.drill",
    "natslab.events": "natslab.tape.event",  # its public name
    "natslab.exercises": "natslab.course.practice_systems",
    "natslab.faults": "natslab.tools.explorer",
    "natslab.files": "natslab._util.files",
    "natslab.former_paths": "natslab._compat.moved_modules",
    "natslab.front": "natslab.frontend",
    "natslab.lab": "natslab.runtime.lab",
    "natslab.lab_program": "natslab.runtime.program",
    "natslab.lab_server": "natslab.runtime.server",
    "natslab.labs": "natslab._compat.labs",
    "natslab.learning": "natslab.course.lessons",
    "natslab.listeners": "natslab._util.listeners",
    "natslab.magics.fence": "natslab.course.fence",
    "natslab.magics.rewind": "natslab.course.rewind",
    "natslab.metrics": "natslab.operations.metrics",
    "natslab.notebook": "natslab.course.authoring.execute",
    "natslab.notebook_tests": "natslab.course.authoring.nbval_runner",
    "natslab.operations.doctor.streams": "natslab.operations.doctor.replication",
    "natslab.operations.doctor.suspicion": "natslab.operations.doctor.findings",
    "natslab.operations.doctor.verdict": "natslab.operations.doctor.engine",
    "natslab.peers": "natslab.tools.peers",
    "natslab.playground": "natslab.course.playground",
    "natslab.postponed": "natslab._patches.lazy_imports",
    "natslab.practice": "natslab.course.practice_systems.shop",
    "natslab.pytest_plugin": "_natslab_pytest",
    "natslab.secrecy": "natslab._util.redaction",
    "natslab.server_extension": "natslab.course.server_extension",
    "natslab.servers.authority": "natslab.auth",
    "natslab.servers.binary": "natslab.servers.process.binary",
    "natslab.servers.client": "natslab.clients.client",
    "natslab.servers.clients": "natslab.clients",
    "natslab.servers.deployment": "natslab.operations.deployment.importing",
    "natslab.servers.jsapi": "natslab.clients.jsapi",
    "natslab.servers.logins": "natslab.auth.logins",
    "natslab.servers.process.temp_folders": "natslab._system.temp_folders",
    "natslab.servers.tls.client": "natslab.clients.tls",
    "natslab.servers.tls.errors": "natslab.clients.tls_errors",
    "natslab.session": "natslab.runtime.session",
    "natslab.shells": "natslab.cli.shell_scripts",
    "natslab.snippets": "natslab.tools.snippets",
    "natslab.sources.diagnosis": "natslab.operations.doctor",
    "natslab.sources.metrics": "natslab.operations.metrics.scraping",
    "natslab.sources.permissions.least": "natslab.sources.permissions.least_privilege",
    "natslab.sources.permissions.logged": "natslab.sources.permissions.server_log",
    "natslab.sources.raft.conversation": "natslab.sources.raft.tracker",
    "natslab.sources.survey": "natslab.operations.survey",
    "natslab.subjects": "natslab._util.subjects",
    "natslab.terminal": "natslab.cli.nats_command",
    "natslab.testing.names": "_natslab_pytest",
    "natslab.testing.plugin": "_natslab_pytest",
    "natslab.text": "natslab._util.text",
    "natslab.tools.bench.answers": "natslab.tools.bench.replies",
    "natslab.tools.bench.asking": "natslab.tools.bench.requesting",
    "natslab.tools.snippets.owners": "natslab._util.literal_owners",
    "natslab.views._film": "natslab.views._filmstrip",
    "natslab.views.accounts.words": "natslab.views.accounts.summary",
    "natslab.views.acks.cache": "natslab.tape.ledger.cache",
    "natslab.views.acks.facts": "natslab.views.acks.analysis",
    "natslab.views.acks.once": "natslab.tape.ledger.cache",
    "natslab.views.acks.report": "natslab.tape.ledger.report",
    "natslab.views.acks.settle": "natslab.tape.ledger.settle",
    "natslab.views.acks.words": "natslab.views.acks.summary",
    "natslab.views.alerts.words": "natslab.views.alerts.summary",
    "natslab.views.deadletters.words": "natslab.views.deadletters.summary",
    "natslab.views.events.signs": "natslab.views.events.icons",
    "natslab.views.events.words": "natslab.views.events.summary",
    "natslab.views.journey.way": "natslab.views.journey.route",
    "natslab.views.journey.words": "natslab.views.journey.summary",
    "natslab.views.kv.signs": "natslab.views.kv.icons",
    "natslab.views.kv.words": "natslab.views.kv.summary",
    "natslab.views.latency.words": "natslab.views.latency.summary",
    "natslab.views.mirrors.words": "natslab.views.mirrors.summary",
    "natslab.views.objects.words": "natslab.views.objects.summary",
    "natslab.views.overview.words": "natslab.views.overview.summary",
    "natslab.views.page": "natslab.playback.html_page",
    "natslab.views.permissions.words": "natslab.views.permissions.summary",
    "natslab.views.queue.counted": "natslab.views.queue.counters",
    "natslab.views.queue.words": "natslab.views.queue.summary",
    "natslab.views.raft.film": "natslab.views.raft.filmstrip",
    "natslab.views.raft.focus": "natslab.views.raft.analysis",
    "natslab.views.raft.room": "natslab.views.raft.placer",
    "natslab.views.raft.words": "natslab.views.raft.summary",
    "natslab.views.recording": "natslab.playback.recording",
    "natslab.views.requests.counted": "natslab.views.requests.counters",
    "natslab.views.requests.signs": "natslab.views.requests.glyphs",
    "natslab.views.requests.words": "natslab.views.requests.summary",
    "natslab.views.routing.counted": "natslab.views.routing.counters",
    "natslab.views.routing.words": "natslab.views.routing.summary",
    "natslab.views.scene": "natslab.drawing",
    "natslab.views.servers.words": "natslab.views.servers.summary",
    "natslab.views.services.words": "natslab.views.services.summary",
    "natslab.views.show": "natslab.playback.view",
    "natslab.views.slow.words": "natslab.views.slow.summary",
    "natslab.views.stream.words": "natslab.views.stream.summary",
    "natslab.views.topology.seen": "natslab.views.topology.visible",
    "natslab.views.topology.words": "natslab.views.topology.summary",
    "natslab.views.trust.words": "natslab.views.trust.summary",
    "natslab.views.view": "natslab.views._contract",
    "natslab.views.wire.words": "natslab.views.wire.summary",
}

#: The former paths that programs were told to import. Type checkers cannot follow an alias, so
#: hatch_build.py writes a stub for each of these. It runs this file, which must not import natslab.
PUBLIC = (
    "natslab.challenges.attempt", "natslab.challenges.workloads", "natslab.checks", "natslab.drill",
    "natslab.events", "natslab.exercises.shop", "natslab.lab", "natslab.peers.catalogue",
    "natslab.peers.rabbitmq", "natslab.peers.redis", "natslab.practice", "natslab.servers.binary",
    "natslab.servers.jsapi",
)  # fmt: skip


def current_path(name: str) -> str:
    """Return the current import path of the module `name`; `name` itself if it has not moved."""
    path = ""
    for part in name.split("."):
        path = f"{path}.{part}" if path else part
        path = MOVED.get(path, path)
    return path


class MovedModuleFinder:
    """Import finder and loader that answers a former path with the current module."""

    @staticmethod
    def find_spec(
        name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        """Return a spec if `name` is a former path of a module that exists, else None."""
        if not name.startswith("natslab.") or current_path(name) == name:
            return None
        if (current := importlib.util.find_spec(current_path(name))) is None:
            return None
        spec = importlib.machinery.ModuleSpec(name, MovedModuleFinder, origin=current.origin)  # type: ignore[arg-type]
        spec.submodule_search_locations = current.submodule_search_locations
        return spec

    @staticmethod
    def get_code(name: str) -> CodeType | None:
        """Return the code of the module with this former path, for `python -m`."""
        current = importlib.util.find_spec(current_path(name))
        return current and current.loader.get_code(current.name)  # type: ignore[union-attr, return-value]

    @staticmethod
    def get_data(path: str) -> bytes:
        """Return the bytes of a package's file, for `pkgutil.get_data`."""
        with open(path, "rb") as file:
            return file.read()

    @staticmethod
    def create_module(spec: importlib.machinery.ModuleSpec) -> ModuleType:
        """Import and return the module at its current path.

        Its own spec is saved in `spec.loader_state`, for `exec_module`.
        """
        module = importlib.import_module(current_path(spec.name))
        spec.loader_state = module.__spec__
        return module

    @staticmethod
    def exec_module(module: ModuleType) -> None:
        """Restore the module's own spec, which Python has just replaced with that of the former path."""
        if module.__spec__ is not None:
            module.__spec__ = module.__spec__.loader_state


def install() -> None:
    """Put the finder first in `sys.meta_path`, unless it is in the list already."""
    # First, or Python's own finder would load the submodules of a moved package a second time.
    if MovedModuleFinder not in sys.meta_path:
        sys.meta_path.insert(0, MovedModuleFinder)
