name: Bug report
description: Something fails, or a picture or a sentence is not true.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >-
        This report is public, so remove passwords, seeds and private addresses from what you paste.
        Report a vulnerability on the repository's Security tab instead.
  - type: textarea
    id: steps
    attributes:
      label: What did you run?
      description: >-
        Give the fewest cells or commands that show the problem, starting from a new kernel. For a lesson, name it and
        its section. For the web site's sandbox, paste the link that Share makes.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: What happened, and what did you expect?
      description: Paste the whole error message. If a picture is wrong, add a screenshot. Does it happen every time?
    validations:
      required: true
  - type: dropdown
    id: front-end
    attributes:
      label: Where did you use natslab?
      options:
        - JupyterLab
        - The web site
        - Binder or JupyterHub
        - A terminal, pytest or a Python program
        - VS Code
        - Another notebook front end
    validations:
      required: true
  - type: input
    id: system
    attributes:
      label: Operating system and browser
      description: Give their names and versions.
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Versions
      description: >-
        Paste the output of `natslab --version` and `natslab doctor`, or in a notebook, of `%natslab doctor` before
        you start a server. Leave this empty for the web site.
      render: text
