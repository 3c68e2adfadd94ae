name: Bug
description: Quorate does something wrong, or differs from etcd or from its manual.
body:
  - type: markdown
    attributes:
      value: |
        Issues are public, so remove passwords, keys and private addresses from what you paste.
        If data is lost or damaged, keep a copy of each member's data directory before you try a repair.
  - type: textarea
    id: problem
    attributes:
      label: What happened?
      description: List the commands that you ran, their output, and what you expected instead.
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of quorate doctor
      description: Run `quorate doctor --endpoints URL`. If it fails, paste its error.
      render: text
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: Version and setup
      description: Paste the output of `quorate --version`. Say how you run the members, with which settings, and which client you use.
    validations:
      required: true
  - type: textarea
    id: logs
    attributes:
      label: Logs of the members
      description: Include the minute before the problem began.
      render: text
