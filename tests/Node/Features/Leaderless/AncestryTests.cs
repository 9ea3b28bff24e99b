using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>How much a folder shares with a history, whichever version recovered the cluster or ran it.</summary>
public sealed class AncestryTests
{
    private const long All = long.MaxValue;

    private static readonly Ancestry _first = Ancestry.Of(2, 1, index: 100, 1, earlier: null).ForkedAt(10);
    private static readonly Ancestry _second = Ancestry.Of(3, 2, index: 200, 2, _first).ForkedAt(20);

    [Theory]
    [InlineData(1, 10)]
    [InlineData(2, 20)]
    [InlineData(3, All)]
    [InlineData(9, 0)]
    public void Exact_note_shares_up_to_the_fork_of_its_history(int history, long expected) =>
        Assert.Equal(expected, _second.LastSharedRevision(Note(history, 300, isExact: true), hasRunHere: true));

    [Theory]
    [InlineData(1, 99, true, 10)]
    [InlineData(1, 100, true, 20)]
    [InlineData(1, 100, false, 20)]
    [InlineData(1, 200, true, All)]
    [InlineData(1, 200, false, 20)]
    [InlineData(2, 50, false, 20)]
    [InlineData(9, 150, true, 20)]
    [InlineData(9, 150, false, 0)]
    public void Older_note_is_of_the_history_of_its_configuration(
        int history,
        long configuration,
        bool hasRunHere,
        long expected
    ) => Assert.Equal(expected, _second.LastSharedRevision(Note(history, configuration, isExact: false), hasRunHere));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Recovery_by_an_older_version_leaves_no_ancestor_foreign(bool isExact)
    {
        var withoutEarlier = Ancestry.Of(3, 2, index: 200, 2, earlier: null).ForkedAt(20);
        var withGap = Ancestry.Of(4, 3, index: 300, 3, _first).ForkedAt(30);

        Assert.Equal(20, withoutEarlier.LastSharedRevision(Note(1, 0, isExact), hasRunHere: false));
        Assert.Equal(30, withGap.LastSharedRevision(Note(2, 100, isExact), hasRunHere: false));
        Assert.Equal(10, withGap.LastSharedRevision(Note(1, 0, isExact), hasRunHere: false));
    }

    [Theory]
    [InlineData(true, All)]
    [InlineData(false, 0)]
    public void Restored_cluster_shares_only_a_folder_that_it_has_run(bool hasRunHere, long expected) =>
        Assert.Equal(expected, new Ancestry(2, []).LastSharedRevision(Note(1, 0, isExact: false), hasRunHere));

    private static FolderMetadata Note(int history, long configuration, bool isExact) =>
        new((ulong)history, new GossipState(new ReplicaNodes(configuration, ["n1"], 0)), isExact);
}
