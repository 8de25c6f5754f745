"""Which servers are counted when JetStream has no quorum."""

import pytest

from natslab import Lab
from tests.kit.external_nats import until
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions


@pytest.mark.slow
def test_removed_peer_is_not_reported_as_missing():
    with Lab.up(3) as lab:
        leader, (removed, left) = lab.leader(), lab.followers()
        lab.server(removed).stop()
        go(f"server cluster peer-remove {removed} -f")
        until(lambda: lab.server(left).report("jsz")["meta_cluster"]["cluster_size"] == 2)
        lab.server(leader).kill()
        for line in (f"stream ls --on {left} --timeout 500ms", "natslab kill meta"):
            error = refusal(line)
            assert mentions(error.what, 2, left, leader, "down") and not mentions(error.what, removed)
            assert not mentions(error.what, 3)
            assert error.hint == f"%natslab restart {leader}"
