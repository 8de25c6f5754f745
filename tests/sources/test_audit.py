"""Audit advisories of JetStream API requests."""

import pytest

from natslab.tape.event import Snap


@pytest.mark.lab(servers=3, fresh=True)
def test_audited_request_omits_the_client_info_headers(lab, go, wait_for):
    def purges():
        snaps = [event.data for event in lab.tape.between(0, lab.tape.head) if isinstance(event, Snap)]
        return [data["request"] for data in snaps if ".PURGE." in str(data.get("subject"))]

    go("stream add LONE --subjects lone --defaults")
    go("pub lone x -J --count 3")
    go("stream purge LONE --keep 1 -f")
    wait_for(purges)
    assert purges() == [{"keep": 1}]
