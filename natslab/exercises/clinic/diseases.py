"""The diseases. Each spoils the plan of a healthy patient; its docstring is told after the cure.

The plan is spoilt before anything runs, so the tape has no moment at which something was broken.
Diseases with the same symptom have the same complaint.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import NamedTuple

from natslab.exercises.clinic.programs import Program
from natslab.exercises.clinic.teams import Pipeline, Service, Team
from natslab.lab import Lab
from natslab.servers.config.quoting import key, quote
from natslab.servers.config.server import Export

_SERVICES = ("prices", "stock", "search", "login", "quotes", "rating", "routes", "credit")
_PIPELINES = ("orders", "invoices", "parcels", "refunds", "payments", "tickets", "returns", "claims")


class Plan:
    """A healthy patient: `service` and `pipeline` may fall ill, the others are their neighbours."""

    def __init__(self, chance: Random) -> None:
        self.chance = chance
        self.service, neighbour = (Service(name, chance) for name in chance.sample(_SERVICES, 2))
        self.pipelines = [Pipeline(name, chance) for name in chance.sample(_PIPELINES, 2)]
        self.pipeline = self.pipelines[0]
        if chance.random() < 0.5:  # or an account with a limit would always be the culprit
            neighbour.move_out(connections=chance.randint(8, 20))
        teams: list[Team] = [self.service, neighbour, *self.pipelines]
        self.teams = sorted(teams, key=lambda team: team.name)
        self.start: Callable[[], Lab] = lambda: Lab.up(1)
        self.conf = ""
        self.down: list[str] = []  # servers


class Case(NamedTuple):
    """What the patient says, lines that cure it, and the rule of `doctor` that finds it, if one does."""

    complaint: str
    cure: list[str]
    rule: str = ""


def subject_typo(plan: Plan) -> Case:
    """The requester's subject has a typo. Any subject is valid, so NATS can only say: no responders."""
    it = plan.service
    it.requester.settings["subject"] = it.subject[:-2] + it.subject[:-3:-1]
    return Case(_fails(it), [_deploy(it.requester, f"--subject {it.subject}")], "near miss")


def split_queue_group(plan: Plan) -> Case:
    """One responder has another queue name. That is another group, and each group gets every request."""
    it = plan.service
    odd = plan.chance.choice(it.responders)
    odd.settings["queue"] = it.name.capitalize()
    return Case(_twice(it), [_deploy(odd, f"--queue {it.name}")])


def hung_member(plan: Plan) -> Case:
    """One member of the queue group never answers. It is connected, so it still gets its share."""
    hung = plan.chance.choice(plan.service.responders)
    hung.bug = "hangs"
    return Case(_fails(plan.service), [_deploy(hung, "--rollback")])


def publish_denied(plan: Plan) -> Case:
    """The user may not publish there. The request only times out; the server's log has the violation."""
    it = plan.service
    it.permissions = {"pub_allow": [it.other_subject], "sub_allow": ["_INBOX.>"]}
    return Case(_fails(it), [_permit(it)])


def inbox_denied(plan: Plan) -> Case:
    """The user may not subscribe to its inbox, which has three tokens. The work is done, the answer lost."""
    it = plan.service
    it.permissions = {"pub_allow": [f"{it.name}.>"], "sub_allow": ["_INBOX.*"]}
    return Case(_fails(it), [_permit(it), _deploy(it.requester)])


def unknown_user(plan: Plan) -> Case:
    """The requester logs in as a user that the server does not have."""
    plan.service.permissions = None
    return Case(_fails(plan.service), [_permit(plan.service)], "closed by the server")


def connection_limit(plan: Plan) -> Case:
    """The responders take all connections that the account may have, and the requester is refused."""
    it = plan.service
    it.move_out(connections=len(it.responders))
    return Case(_fails(it), [f"%natslab account add {it.account} --connections 20"], "closed by the server")


def missing_import(plan: Plan) -> Case:
    """The service is in another account. It is exported, but nothing crosses before it is imported."""
    it = plan.service
    it.move_out()
    it.exports, it.requester.user = [Export("service", it.subject)], "app"
    return Case(_fails(it), [f"%natslab account import A {it.subject} --from {it.account}"])


def stale_mapping(plan: Plan) -> Case:
    """A subject mapping sends the requests to where nobody listens. Both programs are right."""
    it = plan.service
    plan.conf = f"accounts {{A {{mappings {{{key(it.subject)}: {quote(it.other_subject)}}} }} }}"
    return Case(_fails(it), ["%natslab conf --reset"])


def connection_churn(plan: Plan) -> Case:
    """A program connects anew for each request. A connection is meant to last as long as its process."""
    plan.service.requester.bug = "reconnects"
    complaint = "Everything works, but the server is busier than it was with the same traffic."
    return Case(complaint, [_deploy(plan.service.requester, "--rollback")], "reconnects")


def subscription_leak(plan: Plan) -> Case:
    """A program subscribes with each request and never unsubscribes. A restart helps only for a while."""
    plan.service.requester.bug = "leaks"
    complaint = "Everything works, but the server's memory creeps up."
    return Case(complaint, [_deploy(plan.service.requester, "--rollback")])


def full_stream(plan: Plan) -> Case:
    """The stream is at its limit and discards what is new. Only the publisher is told."""
    it = plan.pipeline
    it.stream_config["max_msgs"] = len(it.backlog)
    return Case(_stands(it), [f"%js stream edit {it.stream} --max-msgs 1000000 -f"], "full")


def disk_quota(plan: Plan) -> Case:
    """The account has used all the disk that it may, although the stream is far from its own limits."""
    it = plan.pipeline
    it.move_out(js_disk=plan.chance.randint(2, 4) * 1024)
    it.backlog *= 8
    return Case(_stands(it), [f"%natslab account add {it.account} --js-disk 32MB"], "full")


def repeated_message_id(plan: Plan) -> Case:
    """All messages have the same Nats-Msg-Id. The stream confirms each as a duplicate, and drops it."""
    plan.pipeline.publisher.bug = "same id"
    return Case(_stands(plan.pipeline), [_deploy(plan.pipeline.publisher, "--rollback")])


def wrong_filter(plan: Plan) -> Case:
    """The consumer's filter matches no message. With nothing pending it looks as if it were up to date."""
    it = plan.pipeline
    it.consumer_config["filter_subject"] = it.other_subject
    return Case(_stands(it), [_edit(it, f"--filter {it.subject}")])


def missing_ack(plan: Plan) -> Case:
    """The worker acks nothing. At max_ack_pending the consumer hands out no new message."""
    it = plan.pipeline
    it.worker.bug, it.consumer_config["ack_wait"] = "no ack", 0.5
    return Case(_stands(it), [_deploy(it.worker, "--rollback")], "never acks")


def poison_message(plan: Plan) -> Case:
    """One message always fails. Without max_deliver it comes back for ever, and the others wait behind it."""
    it = plan.pipeline
    it.backlog[plan.chance.randint(3, 12)] = b"%d,5" % plan.chance.randrange(100)
    it.consumer_config["max_ack_pending"] = 1
    return Case(_stands(it), [_edit(it, "--max-deliver 5")], "nak loop")


def short_ack_wait(plan: Plan) -> Case:
    """The work takes longer than ack_wait, so a message is handed out again while it is being done."""
    it = plan.pipeline
    it.worker.seconds, it.consumer_config["ack_wait"] = 0.3, plan.chance.randint(8, 12) / 100
    return Case(_twice(it), [_edit(it, "--wait 5s")], "redelivers")


def wrong_domain(plan: Plan) -> Case:
    """The worker is on a leafnode and names no domain, so it asks the leafnode's own JetStream."""
    plan.start = Lab.leafnodes
    for one in plan.pipelines:
        one.worker.server, one.worker.settings["domain"] = "edge1", "" if one is plan.pipeline else "hub"
    return Case(_stands(plan.pipeline), [_deploy(plan.pipeline.worker, "--domain hub")])


def lost_quorum(plan: Plan) -> Case:
    """Two of three servers are down. Core NATS goes on, but JetStream needs a majority."""
    plan.start, plan.down = lambda: Lab.up(3), sorted(plan.chance.sample(("n1", "n2", "n3"), 2))
    for one in plan.pipelines:
        one.stream_config["num_replicas"] = 3
    return Case(_stands(plan.pipeline), [f"%natslab restart {name}" for name in plan.down], "no meta leader")


#: A change to this list gives the seeds other patients, those of lesson 41 too.
DISEASES = (
    subject_typo, split_queue_group, hung_member, publish_denied, inbox_denied, unknown_user,
    connection_limit, missing_import, stale_mapping, connection_churn, subscription_leak, full_stream,
    disk_quota, repeated_message_id, wrong_filter, missing_ack, poison_message, short_ack_wait,
    wrong_domain, lost_quorum,
)  # fmt: skip


def disease_of(seed: int) -> Callable[[Plan], Case]:
    """Seeds 1 to 20 have each disease once, and so have 21 to 40, in another order."""
    block, place = divmod(seed - 1, len(DISEASES))
    return Random(block).sample(DISEASES, len(DISEASES))[place]


def _fails(service: Service) -> str:
    return f"Customers of {service.name} get errors instead of answers."


def _stands(pipeline: Pipeline) -> str:
    return f"New {pipeline.name} are not getting done."


def _twice(team: Team) -> str:
    return f"The team of {team.name} finds that work is done more than once."


def _deploy(program: Program, flags: str = "") -> str:
    return f"%natslab clinic deploy {program.name} {flags}".strip()


def _permit(service: Service) -> str:
    return f"%natslab user add {service.name} --pub-allow '{service.name}.>' --sub-allow '_INBOX.>'"


def _edit(pipeline: Pipeline, flags: str) -> str:
    return f"%js consumer edit {pipeline.stream} {pipeline.consumer} {flags} -f"
