name: Perjury
description: Runs a plan against a Kafka-compatible cluster, and leaves annotations, a summary and the evidence.

inputs:
  plan:
    description: A plan file, or the name of an example. It may start programs and containers, so do not take it from a stranger.
    required: true
  fail-on:
    description: Fail after this damage even if the configuration allows it, such as loss or loss,duplicates.
    default: ""
  known:
    description: A file of known findings. Only new ones then fail the job.
    default: ""
  program:
    description: The path of an installed perjury. Without it, the program is built once and then taken from the cache, unless it can be downloaded for this version of the Action.
    default: ""

outputs:
  exit-code:
    description: 0 valid, 1 invalid, 2 unknown, 130 interrupted, 254 wrong input, 255 Perjury itself failed.
    value: ${{ steps.test.outputs.exit-code }}
  evidence:
    description: A directory with one evidence file for each run.
    value: ${{ steps.test.outputs.evidence }}

runs:
  using: composite
  steps:
    - id: release
      if: inputs.program == ''
      shell: bash
      env:
        REF: ${{ github.action_ref }}
        RELEASES: ${{ github.server_url }}/${{ github.action_repository }}/releases/download
      run: bash "$GITHUB_ACTION_PATH/.github/download.sh" "$RELEASES" "$REF" "$RUNNER_TEMP/perjury-program" >> "$GITHUB_OUTPUT"
    - id: source
      if: steps.release.outputs.found == 'false'
      shell: bash
      # A ref such as main moves, so the sources name the build. It is linked to the libraries of this system.
      run: |
        cd "$GITHUB_ACTION_PATH"
        sum=$({
          cat /etc/os-release 2> /dev/null || sw_vers
          find . \( -name .git -o -name target -o -name node_modules \) -prune -o -type f -print0 | LC_ALL=C sort -z | xargs -0 shasum -a 256
        } | shasum -a 256)
        echo "key=perjury-$RUNNER_ARCH-${sum%% *}" >> "$GITHUB_OUTPUT"
    - id: cache
      if: steps.release.outputs.found == 'false'
      uses: actions/cache/restore@v5
      with:
        key: ${{ steps.source.outputs.key }}
        path: ${{ steps.release.outputs.root }}
    - if: steps.release.outputs.found == 'false' && steps.cache.outputs.cache-hit != 'true'
      shell: bash
      env:
        ROOT: ${{ steps.release.outputs.root }}
      run: cd "$GITHUB_ACTION_PATH" && cargo install --locked --path crates/cli --root "$ROOT"
    # Now, since a finding fails the job, and actions/cache saves nothing after that.
    - if: steps.release.outputs.found == 'false' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v5
      with:
        key: ${{ steps.source.outputs.key }}
        path: ${{ steps.release.outputs.root }}
    - id: test
      shell: bash
      env:
        PLAN: ${{ inputs.plan }}
        FAIL_ON: ${{ inputs.fail-on }}
        KNOWN: ${{ inputs.known }}
        PROGRAM: ${{ inputs.program || format('{0}/bin/perjury', steps.release.outputs.root) }}
      run: |
        work=$(mktemp -d "$RUNNER_TEMP/perjury.XXXXXX")
        checks=(${FAIL_ON:+--fail-on "$FAIL_ON"} ${KNOWN:+--known "$KNOWN"})
        mkdir "$work/evidence"
        code=0
        "$PROGRAM" campaign run --yes --store "$work/store" "${checks[@]}" -- "$PLAN" || code=$?
        echo "exit-code=$code" >> "$GITHUB_OUTPUT"
        echo "evidence=$work/evidence" >> "$GITHUB_OUTPUT"
        # find leaves out the links to the latest runs.
        while IFS= read -r report; do
          run=${report%/*}
          name=${run#"$work/store/"}
          "$PROGRAM" check --quiet --output github "${checks[@]}" "$run" || [ $? -le 2 ]
          "$PROGRAM" evidence --quiet --out "$work/evidence/${name//\//-}.zip" "$run"
        done < <(find "$work/store" -mindepth 3 -maxdepth 3 -name report.json 2> /dev/null | sort)
        exit "$code"
