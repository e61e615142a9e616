name: Veil regression gate
description: Loads the base and the head of a pull request side by side, and fails if the head is worse.
branding: { icon: activity, color: purple }
inputs:
  scenario:
    description: The scenario that builds, starts and loads the service.
    default: scenario.toml
  paths:
    description: The service's folders, files or git pathspecs, one on each line. A change outside them and the scenario is skipped.
  arguments:
    description: Further arguments of `evaluation regress`, separated by spaces, such as `--limit p99=50%`.
  base:
    description: The commit to compare with. The default is the base of the pull request. Without either, Veil is only installed and cached.
  tarball:
    description: The URL or path of Veil's release tarball. The default is that of the action's release, or else a build from source.
  sha256:
    description: The checksum that `tarball` must have.
  sudo:
    description: Whether to run as root, which disk and clock faults on containers need.
    default: "false"
  token:
    description: The token for the comment on the pull request.
    default: ${{ github.token }}
runs:
  using: composite
  steps:
    - name: Find the base
      id: plan
      shell: bash
      run: '"$GITHUB_ACTION_PATH/.github/action/plan"'
      env:
        SCENARIO: ${{ inputs.scenario }}
        PATHS: ${{ inputs.paths }}
        JOB: ${{ github.job }}-${{ strategy.job-index }}
        BASE: ${{ inputs.base }}
        SHA256: ${{ inputs.sha256 }}
    - id: cache
      if: steps.plan.outputs.skipped != 'true'
      uses: actions/cache/restore@v4
      with:
        path: ${{ runner.temp }}/veil
        key: ${{ steps.plan.outputs.key }}
    - name: Install Veil
      if: steps.plan.outputs.skipped != 'true' && steps.cache.outputs.cache-hit != 'true'
      shell: bash
      run: '"$GITHUB_ACTION_PATH/.github/action/install"'
      env:
        TARBALL: ${{ inputs.tarball }}
        SHA256: ${{ inputs.sha256 }}
        ACTION_REPOSITORY: ${{ github.action_repository }}
        ACTION_REF: ${{ github.action_ref }}
    # Not at the job's end, which saves nothing after a regression.
    - if: steps.plan.outputs.skipped != 'true' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v4
      with:
        path: ${{ runner.temp }}/veil
        key: ${{ steps.plan.outputs.key }}
    - name: Compare the head with the base
      if: steps.plan.outputs.base != '' && steps.plan.outputs.skipped != 'true'
      shell: bash
      run: '"$GITHUB_ACTION_PATH/.github/action/compare"'
      env:
        SCENARIO: ${{ inputs.scenario }}
        ARGUMENTS: ${{ inputs.arguments }}
        SUDO: ${{ inputs.sudo }}
        BASE: ${{ steps.plan.outputs.base }}
        RESULTS: ${{ steps.plan.outputs.results }}
    - name: Post the result
      if: ${{ !cancelled() && steps.plan.outputs.base != '' }}
      shell: bash
      run: '"$GITHUB_ACTION_PATH/.github/action/post"'
      env:
        NAME: ${{ steps.plan.outputs.name }}
        SKIPPED: ${{ steps.plan.outputs.skipped }}
        RESULTS: ${{ steps.plan.outputs.results }}
        TOKEN: ${{ inputs.token }}
    - if: ${{ !cancelled() && steps.plan.outputs.base != '' }}
      uses: actions/upload-artifact@v4
      with:
        name: ${{ steps.plan.outputs.name }}
        path: ${{ steps.plan.outputs.results }}
        if-no-files-found: ignore
        overwrite: true
