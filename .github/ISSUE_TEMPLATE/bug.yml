name: Something is wrong
description: It answers, stores or does something else than it should.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        If it could be exploited, please stop here and report it privately: see SECURITY.md.
  - type: textarea
    id: steps
    attributes:
      label: What you did
      description: The fewest commands that show it, from an empty server on. `redis-cli` lines are best.
      render: text
    validations:
      required: true
  - type: textarea
    id: seen
    attributes:
      label: What happened
      description: The reply, the lines of the log, the traceback.
      render: text
    validations:
      required: true
  - type: textarea
    id: expected
    attributes:
      label: What should have happened
      description: What does redis-server or Valkey answer to the same commands, and which version of it?
    validations:
      required: true
  - type: textarea
    id: info
    attributes:
      label: "`INFO server`"
      description: Or the output of `miniredis-server --version`, the platform, and whether it is compiled.
      render: text
    validations:
      required: true
  - type: textarea
    id: configuration
    attributes:
      label: Configuration
      description: What is not the default, without passwords.
      render: text
  - type: checkboxes
    id: known
    attributes:
      label: Known differences
      options:
        - label: It is not listed in docs/differences.rst.
          required: true
