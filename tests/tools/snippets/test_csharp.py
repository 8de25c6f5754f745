"""C# needs a project and an SDK. No test builds one, because NATS.Net cannot be installed in CI."""

import pytest

from natslab.errors import CommandError
from natslab.tools.snippets.launching import check
from natslab.tools.snippets.source import Source


def test_the_project_and_then_the_sdk_are_asked_for(tmp_path, monkeypatch):
    for name in ("PATH", "HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path))
    source = Source('await nc.PublishAsync("a", 1);', "csharp", tmp_path / "snippets" / "a.cs")
    with pytest.raises(CommandError, match="dotnet add package"):
        check(source, [], None)
    (tmp_path / "app.csproj").write_text('<Project><PackageReference Include="NATS.Net" /></Project>')
    with pytest.raises(CommandError, match="SDK"):
        check(source, [], None)
