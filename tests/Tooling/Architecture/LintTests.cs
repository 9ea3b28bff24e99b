using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Architecture;

/// <summary>What no reviewer should have to say twice.</summary>
public sealed class LintTests
{
    [Fact]
    public void File_is_no_longer_than_its_maximum() =>
        Assert.Empty(
            from source in Repository.Sources()
            let maxLines = source.Path.StartsWith("tests/", StringComparison.Ordinal) ? 650 : 500
            where source.Lines > maxLines
            select $"{source.Path}: {source.Lines}"
        );

    [Fact]
    public void Sources_have_no_notes_of_unfinished_work()
    {
        // Spelt so that this file doesn't hold the words.
        string[] promises = ["TO" + "DO", "FIX" + "ME", "HA" + "CK", "Not" + "ImplementedException"];

        Assert.Empty(
            from source in Repository.Sources()
            from promise in promises
            where source.Text.Contains(promise, StringComparison.Ordinal)
            select $"{source.Path}: {promise}"
        );
    }

    [Fact]
    public void Code_of_requests_and_features_never_ends_the_node() =>
        Assert.Empty(
            from folder in (string[])["Api", "Http", "Features"]
            from source in Repository.Sources($"src/Node/{folder}")
            // These write a replica's rows, or restore a node's.
            where !source.Path.Contains("/Leaderless/Engine/", StringComparison.Ordinal)
            where !source.Path.Contains("/Backups/Engine/", StringComparison.Ordinal)
            where source.Names("Invariant.Holds") || source.Names("InvariantException")
            select source.Path
        );

    [Fact]
    public void Code_does_not_sleep_where_a_condition_can_be_awaited() =>
        Assert.Empty(Repository.Sources().Where(source => source.Names("Thread.Sleep")).Select(source => source.Path));

    [Fact]
    public void Tests_pause_only_to_pace_load_or_to_watch_a_process()
    {
        string[] pausing =
        [
            // These pace their load.
            "tests/Engine/Consensus/Elections/Load.cs",
            "tests/Engine/Consensus/Membership/RandomMembershipTests.cs",
            "tests/Engine/Consensus/SlowLinkTests.cs",
            "tests/EndToEnd/Cluster/TestCluster.cs",
            "tests/EndToEnd/EtcdImportTests.cs",
            "tests/EndToEnd/Security/SecureClusterTests.cs",
            "tests/EndToEnd/Writing/Writers.cs",
            "tests/Node/Features/Leaderless/PlacedMoveTests.cs",
            // These watch other processes.
            "tests/Support/Engine/Eventually.cs",
            "tests/EndToEnd/Files/FileCase.cs",
            "tests/EndToEnd/Kubernetes/ControlPlane.cs",
            "tests/EndToEnd/Monitoring/AlertTests.cs",
            "tests/EndToEnd/RollingRestartTests.cs",
        ];

        // A delay in a simulation is part of its model, and an endless one waits for its token.
        var found =
            from source in Repository.Sources("tests")
            where !source.Path.Contains("/Simulation/", StringComparison.Ordinal)
            where Regex.IsMatch(source.Code, @"Task\.Delay\((?!Timeout\.Infinite)")
            select source.Path;

        Assert.Equal(pausing.Order(StringComparer.Ordinal), found.Order(StringComparer.Ordinal));
    }
}
