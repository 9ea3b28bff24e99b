using RaftCluster.Node.Operations.Supervision;

namespace RaftCluster.Tests.Node.Operations.Supervision;

/// <summary>
/// A member is a digit, a learner a letter. After it, <c>-</c> means down, <c>~</c> not filled, <c>&gt;</c> outgoing,
/// <c>*</c> a new disk, <c>!</c> undelivered rows, <c>?</c> down and perhaps with such rows, and <c>/</c> no link to 1.
/// <c>_</c> is a low disk. A partition is its owners, then <c>&gt;</c> and its next owners.
/// </summary>
public sealed class RedundancyTests
{
    [Theory]
    [InlineData("1 2 3 a", "", "", "123a")]
    [InlineData("1 2 3 a-", "123", "", "123a")]
    [InlineData("1 2 3 4", "123>124", "", "1234")]
    [InlineData("1 a", "", "TooFewVoters", "a")]
    [InlineData("1 2", "", "TooFewVoters", "")]
    [InlineData("1 2 3- a", "", "MemberUnavailable", "3a")]
    [InlineData("1 2 3 4-", "", "MemberUnavailable", "4")]
    [InlineData("1 2 3 4 5-", "", "MemberUnavailable", "12345")]
    [InlineData("1 2 3 4 5-", "125 234", "MemberUnavailable", "345")]
    [InlineData("1 2 3 4- 5-", "145", "MemberUnavailable MemberUnavailable", "")]
    [InlineData("1 2 3 a-", "12a", "MemberUnavailable", "3a")]
    [InlineData("1 2 3 a-", "123>12a", "MemberUnavailable", "3a")]
    [InlineData("1 2 3> 4 a", "", "Replacing", "3a")]
    [InlineData("1 2 3 4 5~", "", "ReplicaIncomplete", "5")]
    [InlineData("1 2 4 a", "123>124", "Repairing", "a")]
    [InlineData("1 2 3*", "123", "Repairing", "")]
    [InlineData("1 2 3 4 5", "123 346", "Repairing", "")]
    [InlineData("1 2 3", "12", "UnderReplicated", "3")]
    [InlineData("1 2 3!", "", "RowsUndelivered", "12")]
    [InlineData("1 2 3 a? b", "", "MemberUnavailable", "ab")]
    [InlineData("1 2 3 4 5?", "", "MemberUnavailable", "5")]
    [InlineData("1 2 3_ a", "", "DiskLow", "3a")]
    [InlineData("1 2 3 a_", "", "", "123a")]
    [InlineData("1 2 3 4_ 5-", "", "MemberUnavailable DiskLow", "45")]
    [InlineData("1 2 3 a_", "12a", "DiskLow", "3a")]
    [InlineData("1 2 3/", "", "LinkDown", "13")]
    public void Members_may_stop_only_if_the_rest_suffices(
        string members,
        string partitions,
        string problems,
        string stoppable
    )
    {
        var verdict = new Redundancy(Members(members), [Table(partitions, n: 3)]);

        Assert.Equal(problems, string.Join(' ', verdict.Problems.Select(problem => problem.Code)));
        Assert.Equal(stoppable, Stoppable(verdict, members));
    }

    [Theory]
    [InlineData("1", "23")]
    [InlineData("12", "3")]
    public void Table_with_few_replicas_needs_its_owners_and_is_not_degraded(string owners, string stoppable)
    {
        var verdict = new Redundancy(Members("1 2 3"), [Table(owners, n: owners.Length)]);

        Assert.Equal(RedundancyCode.TooFewReplicas, Assert.Single(verdict.Problems).Code);
        Assert.Equal((false, stoppable), (verdict.IsDegraded, Stoppable(verdict, "1 2 3")));
    }

    [Fact]
    public void In_doubt_only_read_replicas_may_stop() =>
        Assert.Equal("r", Stoppable(new Redundancy(Members("1 2 3 a"), [], doubt: "no leader"), "1 2 3 a r"));

    private static string Stoppable(Redundancy verdict, string members) =>
        string.Concat(members.Split(' ').Select(member => member[..1]).Where(id => verdict.WhyNotStop(id) is null));

    private static MemberFacts[] Members(string members) =>
        Array.ConvertAll(
            members.Split(' '),
            member => new MemberFacts(member[..1], IsVoter: char.IsDigit(member[0]))
            {
                Trouble = member[^1] is '-' or '?' ? "is down" : null,
                IsDeliveryUnknown = member.EndsWith('?'),
                IsIncomplete = member.EndsWith('~'),
                IsDiskLow = member.EndsWith('_'),
                IsOutgoing = member.EndsWith('>'),
                Disk = member.EndsWith('*') ? 2ul : 1,
                HasUndeliveredRows = member.EndsWith('!'),
                BrokenLinks = member.EndsWith('/') ? ["1"] : [],
            }
        );

    private static ShardedTableFacts Table(string partitions, int n)
    {
        var groups =
            from partition in partitions.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            let sets = $"{partition}>".Split('>')
            select new PartitionGroup(Count: 1, Disks(sets[0]), Disks(sets[1]));
        return new("t", n, [.. groups], IsLoading: false);

        static (string, ulong)[] Disks(string owners) => [.. owners.Select(owner => ($"{owner}", 1ul))];
    }
}
