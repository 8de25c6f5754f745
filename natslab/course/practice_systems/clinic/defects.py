"""The clinic's defects. Each function breaks a healthy `Plan`; its docstring is shown after the cure.

The plan is changed before anything runs, so the tape does not reveal the fault. Defects with the same
symptom have the same complaint.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import NamedTuple

from natslab.course.practice_systems.clinic.programs import Program
from natslab.course.practice_systems.clinic.teams import Pipeline, Service, Team
from natslab.runtime.lab import Lab
from natslab.servers.config.quoting import quote, quote_key
from natslab.servers.config.server import Export

_SERVICES = ("prices", "stock", "search", "login", "quotes", "rating", "routes", "credit")
_PIPELINES = ("orders", "invoices", "parcels", "refunds", "payments", "tickets", "returns", "claims")


class Plan:
    """The random setup of a healthy patient. A defect affects only `service` or `pipeline`."""

    def __init__(self, rng: Random) -> None:
        self.rng = rng
        self.service, neighbour = (Service(name, rng) for name in rng.sample(_SERVICES, 2))
        self.pipelines = [Pipeline(name, rng) for name in rng.sample(_PIPELINES, 2)]
        self.pipeline = self.pipelines[0]
        if rng.random() < 0.5:  # otherwise an account with a limit would always be the culprit
            neighbour.use_own_account(connections=rng.randint(8, 20))
        teams: list[Team] = [self.service, neighbour, *self.pipelines]
        self.teams = sorted(teams, key=lambda team: team.name)
        self.start: Callable[[], Lab] = lambda: Lab.up(1)
        self.conf = ""
        self.down: list[str] = []  # names of the servers that are down


class Case(NamedTuple):
    """A defect's complaint, the commands that cure it, and the `doctor` rule that finds it, if any."""

    complaint: str
    cure: list[str]
    rule: str = ""


def subject_typo(plan: Plan) -> Case:
    """The requester's subject has a typo.

    The server accepts any valid subject, so the only sign is a "no responders" error.
    """
    service = plan.service
    service.requester.settings["subject"] = service.subject[:-2] + service.subject[:-3:-1]
    return Case(
        _error_complaint(service),
        [_deploy_command(service.requester, f"--subject {service.subject}")],
        "near miss",
    )


def split_queue_group(plan: Plan) -> Case:
    """One responder uses a different queue name, which makes it a separate queue group.

    Each queue group receives every request, so each request is handled twice.
    """
    service = plan.service
    odd = plan.rng.choice(service.responders)
    odd.settings["queue"] = service.name.capitalize()
    return Case(_repeat_complaint(service), [_deploy_command(odd, f"--queue {service.name}")])


def hung_member(plan: Plan) -> Case:
    """One member of the queue group never replies.

    It is still connected, so the server keeps delivering a share of the requests to it.
    """
    hung = plan.rng.choice(plan.service.responders)
    hung.bug = "hangs"
    return Case(_error_complaint(plan.service), [_deploy_command(hung, "--rollback")])


def publish_denied(plan: Plan) -> Case:
    """The requester's user is not allowed to publish to the subject.

    The request just times out, and the server logs a permissions violation.
    """
    service = plan.service
    service.permissions = {"pub_allow": [service.other_subject], "sub_allow": ["_INBOX.>"]}
    return Case(_error_complaint(service), [_permit_command(service)])


def inbox_denied(plan: Plan) -> Case:
    """The requester's user is not allowed to subscribe to its inbox, a subject with three tokens.

    Each request is handled, but the reply never reaches the requester.
    """
    service = plan.service
    service.permissions = {"pub_allow": [f"{service.name}.>"], "sub_allow": ["_INBOX.*"]}
    return Case(_error_complaint(service), [_permit_command(service), _deploy_command(service.requester)])


def unknown_user(plan: Plan) -> Case:
    """The requester logs in as a user that does not exist on the server."""
    plan.service.permissions = None
    return Case(_error_complaint(plan.service), [_permit_command(plan.service)], "closed by the server")


def connection_limit(plan: Plan) -> Case:
    """The responders use up the account's connection limit, so the server refuses the requester."""
    service = plan.service
    service.use_own_account(connections=len(service.responders))
    return Case(
        _error_complaint(service),
        [f"%natslab account add {service.account} --connections 20"],
        "closed by the server",
    )


def missing_import(plan: Plan) -> Case:
    """The service is exported by another account, but the requester's account does not import it.

    Requests cross between accounts only when there is both an export and an import.
    """
    service = plan.service
    service.use_own_account()
    service.exports, service.requester.user = [Export("service", service.subject)], "app"
    return Case(
        _error_complaint(service), [f"%natslab account import A {service.subject} --from {service.account}"]
    )


def stale_mapping(plan: Plan) -> Case:
    """A subject mapping redirects the requests to a subject that has no subscribers.

    The requester and the responders are configured correctly.
    """
    service = plan.service
    plan.conf = (
        f"accounts {{A {{mappings {{{quote_key(service.subject)}: {quote(service.other_subject)}}} }} }}"
    )
    return Case(_error_complaint(service), ["%natslab conf --reset"])


def connection_churn(plan: Plan) -> Case:
    """A program opens a new connection for every request.

    It should connect once and reuse that connection for as long as it runs.
    """
    plan.service.requester.bug = "reconnects"
    complaint = "Everything works, but the server is busier than before, although the traffic is the same."
    return Case(complaint, [_deploy_command(plan.service.requester, "--rollback")], "reconnects")


def subscription_leak(plan: Plan) -> Case:
    """A program creates a subscription for every request and never unsubscribes.

    Restarting it frees the memory, but the leak then starts again.
    """
    plan.service.requester.bug = "leaks"
    complaint = "Everything works, but the server's memory usage keeps growing."
    return Case(complaint, [_deploy_command(plan.service.requester, "--rollback")])


def full_stream(plan: Plan) -> Case:
    """The stream has reached its message limit, and its discard policy rejects new messages.

    Only the publisher receives an error.
    """
    pipeline = plan.pipeline
    pipeline.stream_config["max_msgs"] = len(pipeline.backlog)
    return Case(
        _stall_complaint(pipeline), [f"%js stream edit {pipeline.stream} --max-msgs 1000000 -f"], "full"
    )


def disk_quota(plan: Plan) -> Case:
    """The account has used up its JetStream disk quota, although the stream is far below its own limits."""
    pipeline = plan.pipeline
    pipeline.use_own_account(js_disk=plan.rng.randint(2, 4) * 1024)
    pipeline.backlog *= 8
    return Case(
        _stall_complaint(pipeline), [f"%natslab account add {pipeline.account} --js-disk 32MB"], "full"
    )


def repeated_message_id(plan: Plan) -> Case:
    """The publisher sets the same Nats-Msg-Id on every message.

    The stream acknowledges each new message as a duplicate and does not store it.
    """
    plan.pipeline.publisher.bug = "same id"
    return Case(_stall_complaint(plan.pipeline), [_deploy_command(plan.pipeline.publisher, "--rollback")])


def wrong_filter(plan: Plan) -> Case:
    """The consumer's filter subject matches none of the stored messages.

    With no messages pending, the consumer appears to be up to date.
    """
    pipeline = plan.pipeline
    pipeline.consumer_config["filter_subject"] = pipeline.other_subject
    return Case(_stall_complaint(pipeline), [_edit_command(pipeline, f"--filter {pipeline.subject}")])


def missing_ack(plan: Plan) -> Case:
    """The worker never acknowledges its messages.

    Once max_ack_pending is reached, the consumer stops delivering new messages.
    """
    pipeline = plan.pipeline
    pipeline.worker.bug, pipeline.consumer_config["ack_wait"] = "no ack", 0.5
    return Case(_stall_complaint(pipeline), [_deploy_command(pipeline.worker, "--rollback")], "never acks")


def poison_message(plan: Plan) -> Case:
    """The worker fails on one message every time.

    Without a max_deliver limit, that message is redelivered forever and blocks the ones behind it.
    """
    pipeline = plan.pipeline
    pipeline.backlog[plan.rng.randint(3, 12)] = b"%d,5" % plan.rng.randrange(100)
    pipeline.consumer_config["max_ack_pending"] = 1
    return Case(_stall_complaint(pipeline), [_edit_command(pipeline, "--max-deliver 5")], "nak loop")


def short_ack_wait(plan: Plan) -> Case:
    """Processing takes longer than the consumer's ack wait.

    Each message is redelivered while the worker is still processing it.
    """
    pipeline = plan.pipeline
    pipeline.worker.seconds, pipeline.consumer_config["ack_wait"] = 0.3, plan.rng.randint(8, 12) / 100
    return Case(_repeat_complaint(pipeline), [_edit_command(pipeline, "--wait 5s")], "redelivers")


def wrong_domain(plan: Plan) -> Case:
    """The worker connects to a leafnode and does not specify a JetStream domain.

    Its requests go to the leafnode's own JetStream instead of the hub's.
    """
    plan.start = Lab.leafnodes
    for pipeline in plan.pipelines:
        pipeline.worker.server, pipeline.worker.settings["domain"] = (
            "edge1",
            "" if pipeline is plan.pipeline else "hub",
        )
    return Case(_stall_complaint(plan.pipeline), [_deploy_command(plan.pipeline.worker, "--domain hub")])


def lost_quorum(plan: Plan) -> Case:
    """Two of the three servers are down.

    Core NATS keeps working, but JetStream needs a quorum (a majority of the servers).
    """
    plan.start, plan.down = lambda: Lab.up(3), sorted(plan.rng.sample(("n1", "n2", "n3"), 2))
    for pipeline in plan.pipelines:
        pipeline.stream_config["num_replicas"] = 3
    return Case(
        _stall_complaint(plan.pipeline), [f"%natslab restart {name}" for name in plan.down], "no meta leader"
    )


#: Changing this list changes the patient of each seed, including those of lesson 41.
DEFECTS = (
    subject_typo, split_queue_group, hung_member, publish_denied, inbox_denied, unknown_user,
    connection_limit, missing_import, stale_mapping, connection_churn, subscription_leak, full_stream,
    disk_quota, repeated_message_id, wrong_filter, missing_ack, poison_message, short_ack_wait,
    wrong_domain, lost_quorum,
)  # fmt: skip


def defect_of(seed: int) -> Callable[[Plan], Case]:
    """Return the defect for a seed. Seeds 1 to 20 cover each once, as do 21 to 40 in another order."""
    block, index = divmod(seed - 1, len(DEFECTS))
    # Learners' copies of lesson 41 admit seeds up to 20, so later defects must not change those.
    return [*Random(block).sample(DEFECTS[:20], 20), *DEFECTS[20:]][index]


def _error_complaint(service: Service) -> str:
    """Return the complaint that a service's customers get errors."""
    return f"Requests to the {service.name} service are failing."


def _stall_complaint(pipeline: Pipeline) -> str:
    """Return the complaint that a pipeline's new messages are not processed."""
    return f"New {pipeline.name} are not being processed."


def _repeat_complaint(team: Team) -> str:
    """Return the complaint that a team's work is done more than once."""
    return f"The {team.name} team reports that some work is done more than once."


def _deploy_command(program: Program, flags: str = "") -> str:
    """Return the command that redeploys `program` with `flags`."""
    return f"%natslab clinic deploy {program.name} {flags}".strip()


def _permit_command(service: Service) -> str:
    """Return the command that gives a service's user the permissions it needs."""
    return f"%natslab user add {service.name} --pub-allow '{service.name}.>' --sub-allow '_INBOX.>'"


def _edit_command(pipeline: Pipeline, flags: str) -> str:
    """Return the command that edits a pipeline's consumer with `flags`."""
    return f"%js consumer edit {pipeline.stream} {pipeline.consumer} {flags} -f"
