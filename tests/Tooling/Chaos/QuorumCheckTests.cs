using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Leaderless;
using static RaftCluster.Tests.Chaos.Ops;

namespace RaftCluster.Tests.Chaos;

/// <summary>The checks of weaker quorums allow what those promise, and nothing more.</summary>
public sealed class QuorumCheckTests
{
    [Theory]
    [InlineData("b", 0)]
    [InlineData("open", 0)]
    [InlineData("a", 1)]
    [InlineData(null, 1)]
    [InlineData("refused", 1)]
    public void A_read_from_one_shows_the_last_write_to_all_or_an_open_one(string? shown, int violations) =>
        Assert.Equal(
            violations,
            QuorumChecks
                .Regular(
                    [
                        Write("k", "a", 0, 1),
                        Write("k", "open", 2, 3).Unknown(),
                        Write("k", "b", 4, 5),
                        Write("k", "refused", 6, 7).Failed(),
                        Read("k", shown, 8, 9),
                    ],
                    []
                )
                .Count()
        );

    [Theory]
    [InlineData(null, null, 0)]
    [InlineData(null, "a", 0)]
    [InlineData("a", null, 1)]
    public void A_write_to_one_copy_stays_once_a_majority_has_shown_it(string? first, string? second, int violations) =>
        Assert.Equal(
            violations,
            QuorumChecks
                .Linearizable(
                    [
                        Write("k", "a", 0, 1) with
                        {
                            Quorum = CopyClient.ToOne,
                        },
                        Read("k", first, 2, 3),
                        Read("k", second, 4, 5),
                    ],
                    Assert.Fail
                )
                .Count()
        );

    [Fact]
    public void A_read_from_all_shows_the_latest_time_unless_its_only_disk_was_lost()
    {
        Operation[] writes =
        [
            Write("k", "fast", 0, 1) with
            {
                RowRevision = 9,
                Copies = 1,
            },
            Write("k", "slow", 2, 3) with
            {
                RowRevision = 5,
            },
        ];
        Assert.Empty(QuorumChecks.Latest([.. writes, FromAll("fast", 9), Read("k", null, 8, 9)], []));
        Assert.Single(
            QuorumChecks.Latest(
                [.. writes, FromAll("slow", 5)],
                [Fault("lose-disk", 4, 5, "n2"), Fault("membership", 6, 7, "n1")]
            )
        );
        Assert.Empty(QuorumChecks.Latest([.. writes, FromAll("slow", 5)], [Fault("lose-disk", 4, 5, "n1")]));
    }

    [Theory]
    [InlineData("c b", 0)]
    [InlineData("c", 1)]
    [InlineData("c b a", 1)]
    public void A_recorded_version_stays_until_a_writer_who_read_it_replaces_it(string shown, int violations) =>
        Assert.Equal(
            violations,
            QuorumChecks
                .Recorded(
                    [
                        Write("k", "a", 0, 1),
                        Write("k", "b", 2, 3),
                        Write("k", "c", 4, 5) with
                        {
                            Expected = "a",
                        },
                        FromAll(shown),
                    ],
                    []
                )
                .Count()
        );

    [Fact]
    public void A_side_of_a_partition_that_rejects_w_1_is_a_violation()
    {
        var write = Write("k", "a", 2, 3) with { Quorum = CopyClient.ToOne };
        var history = new RunHistory([
            Fault("halves", 1, 9),
            write,
            write.Failed() with
            {
                Node = "n2",
                Error = "503 too-few-copies",
            },
        ]);
        var found = Assert.Single(QuorumChecks.GoOn(QuorumChecks.InPartitions(history)));
        Assert.Equal((Promise.BothSidesGoOn, "n2"), (found.Promise, found.Subject));
    }

    private static Operation FromAll(string shown, long? stamp = null) =>
        Read("k", shown, 8, 9, row: stamp) with
        {
            Quorum = CopyClient.FromAll,
        };
}
