"""Placement by tags that servers were given while they ran."""

import pytest

pytestmark = pytest.mark.lab(servers=3)


def test_new_tag_can_be_used_as_soon_as_it_is_configured(lab, go):
    for index, server in enumerate(lab.followers()):
        lab.configure(f"server_tags: [rack{index}]", server)
        stream = go(f"js stream add S{index} --subjects s{index} --tag rack{index} --defaults")
        assert stream.cluster.leader == server
