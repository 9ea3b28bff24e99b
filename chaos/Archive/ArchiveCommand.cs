using System.CommandLine;
using RaftCluster.Chaos.Runs;

namespace RaftCluster.Chaos.Archive;

/// <summary>
/// The command <c>chaos archive</c>, which tests point-in-time restores from an archive that was written under faults.
/// </summary>
internal static class ArchiveCommand
{
    public static Command Create() =>
        new JudgedCommand(
            "archive",
            [],
            static (run, stop) => new ArchiveRun(run.Console, run.Options, stop).RunAsync(run.Faults)
        )
        {
            DefaultFaults = "kill-leader,kill-follower,kill-majority,kill-all",
            SkipReason = static () => BucketServer.Program is null ? "SeaweedFS's weed is not on the PATH" : null,
        }.Create("Archives to a bucket under kills, wipes all disks, and restores ten random moments.");
}
