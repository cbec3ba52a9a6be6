name: rollproof
description: Simulates a Kubernetes upgrade of your manifests or Helm chart, and fails if it causes downtime.

inputs:
  manifests:
    description: Manifest files or directories, one per line. Give this, `chart` or both.
  chart:
    description: The directory of a Helm chart. The runner's helm renders it.
  values:
    description: Values files for the chart, one per line. Later files take precedence.
  release-name:
    description: The name of the Helm release.
  namespace:
    description: The namespace of the Helm release.
  source:
    description: Where the repositories of Argo CD or Flux are, as REPOSITORY[@REVISION]=DIRECTORY, one per line.
  destination:
    description: The cluster to check, of those that Argo CD Applications deploy to.
  to:
    description: The Kubernetes version to upgrade to. Quote it, because YAML reads 1.40 as the number 1.4.
  strategy:
    description: The upgrade strategy, such as eks-managed.
  facts:
    description: A facts file, which replaces assumptions about the manifests.
  baseline:
    description: A baseline file. With it, only a regression fails the step.
  fail-on:
    description: The lowest severity that fails the step.
  accept:
    description: Patterns of findings and gaps to accept, one per line. `assumed` accepts all guesses.
  args:
    description: Further arguments of `rollproof run`, one per line, such as --max-downtime=5s.
  binary:
    description: The path of a rollproof program to use. Nothing is downloaded then.
  release-url:
    description: The URL of a directory with the release's files, such as a mirror.

outputs:
  verdict:
    description: holds, refuted or undecided. Empty if rollproof stopped before it reached a verdict.
    value: ${{ steps.run.outputs.verdict }}
  exit-code:
    description: The exit code of rollproof.
    value: ${{ steps.run.outputs.exit-code }}
  sarif:
    description: The path of the SARIF report. Empty if there is no verdict.
    value: ${{ steps.run.outputs.sarif }}
  markdown:
    description: The path of the Markdown summary. Empty if there is no verdict.
    value: ${{ steps.run.outputs.markdown }}

# Inputs reach the scripts as environment variables. An expression inside `run` would be executed as shell code.
runs:
  using: composite
  steps:
    - id: install
      name: Install rollproof
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/install.sh"
      env:
        INPUT_BINARY: ${{ inputs.binary }}
        INPUT_RELEASE_URL: ${{ inputs.release-url }}
        ACTION_REPOSITORY: ${{ github.action_repository }}

    - id: run
      name: Simulate the upgrade
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/run.sh"
      env:
        PROGRAM: ${{ steps.install.outputs.program }}
        INPUT_MANIFESTS: ${{ inputs.manifests }}
        INPUT_CHART: ${{ inputs.chart }}
        INPUT_VALUES: ${{ inputs.values }}
        INPUT_RELEASE_NAME: ${{ inputs.release-name }}
        INPUT_NAMESPACE: ${{ inputs.namespace }}
        INPUT_SOURCE: ${{ inputs.source }}
        INPUT_DESTINATION: ${{ inputs.destination }}
        INPUT_TO: ${{ inputs.to }}
        INPUT_STRATEGY: ${{ inputs.strategy }}
        INPUT_FACTS: ${{ inputs.facts }}
        INPUT_BASELINE: ${{ inputs.baseline }}
        INPUT_FAIL_ON: ${{ inputs.fail-on }}
        INPUT_ACCEPT: ${{ inputs.accept }}
        INPUT_ARGS: ${{ inputs.args }}
