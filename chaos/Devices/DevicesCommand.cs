using System.CommandLine;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Runs;

namespace RaftCluster.Chaos.Devices;

/// <summary>The command <c>chaos devices</c>, which tests uploads from devices under faults.</summary>
internal static class DevicesCommand
{
    private static readonly string[] _mutants =
    [
        "upload-ignores-number",
        "upload-ignores-hash",
        "upload-allows-gaps",
        "upload-replays-without-refusals",
        "upload-sum-as-value",
        "upload-half-write",
    ];

    public static Command Create() =>
        new JudgedCommand("devices", _mutants, JudgeAsync).Create(
            "Has devices upload under faults, kills and copies them, and restores the cluster."
        );

    private static async Task<IReadOnlyList<Violation>> JudgeAsync(JudgedRun run, CancellationToken stop) =>
        await new DevicesRun(run.Console, run.Options, stop).RunAsync(run.Faults);
}
