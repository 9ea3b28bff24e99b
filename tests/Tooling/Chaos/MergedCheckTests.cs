using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Leaderless;
using static RaftCluster.Tests.Chaos.Ops;

namespace RaftCluster.Tests.Chaos;

/// <summary>The check of merged rows judges their values, not only that copies agree.</summary>
public sealed class MergedCheckTests
{
    private const long Second = 1_000_000;

    [Theory]
    [InlineData("""{"n":2,"tags":["b","c"]}""", 0)]
    [InlineData("""{"n":1,"tags":["b","c"]}""", 1)]
    [InlineData("""{"n":1,"tags":["c"]}""", 1)]
    [InlineData("""{"n":3,"tags":["a","b","c"]}""", 1)]
    [InlineData("""{"n":3,"tags":["b","c","x"]}""", 1)]
    [InlineData(null, 1)]
    public void A_row_has_what_was_added_since_its_delete(string? shown, int violations) =>
        Assert.Equal(
            violations,
            MergedCheck
                .Judge(
                    [Add("a", 0, 1), Write("k", null, 2, 3), Add("b", 4, 6), Add("c", 5, 7), Read("k", shown, 8, 9)],
                    []
                )
                .Count()
        );

    [Theory]
    [InlineData("""{"n":2,"tags":["a","b"]}""")]
    [InlineData("""{"n":1,"tags":["b"]}""")]
    [InlineData(null)]
    public void An_update_beside_a_delete_may_keep_the_row(string? shown) =>
        Assert.Empty(
            MergedCheck.Judge([Add("a", 0, 1), Write("k", null, 2, 5), Add("b", 3, 4), Read("k", shown, 8, 9)], [])
        );

    [Theory]
    [InlineData("""{"n":1,"tags":["b"]}""", "halves", 0)]
    [InlineData("""{"n":2,"tags":["a","b"]}""", "halves", 1)]
    [InlineData("""{"n":2,"tags":["a","b"]}""", "clock", 0)]
    [InlineData(null, "halves", 1)]
    public void Expired_values_do_not_return(string? shown, string fault, int violations) =>
        Assert.Equal(
            violations,
            MergedCheck
                .Judge(
                    [
                        Add("a", 0, 1) with
                        {
                            Begin = 0,
                            End = 1,
                            TtlMs = 1000,
                        },
                        Add("b", 0, 1) with
                        {
                            Begin = 2 * Second,
                            End = 3 * Second,
                        },
                        Read("k", shown, 0, 1) with
                        {
                            Begin = 4 * Second,
                            End = 5 * Second,
                        },
                    ],
                    [Fault(fault, 0, 1)]
                )
                .Count()
        );

    private static Operation Add(string element, int begin, int end) =>
        Write("k", element, begin, end) with
        {
            Kind = OperationKind.Patch,
        };
}
