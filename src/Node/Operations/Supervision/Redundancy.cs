using RaftCluster.Shared;
using static RaftCluster.Node.Operations.Supervision.RedundancyCode;

namespace RaftCluster.Node.Operations.Supervision;

/// <summary>
/// Decides whether a member may be stopped, even for good: readiness, the metrics, <c>raftctl</c> and the console all
/// show this answer. It is a pure function of the facts, and a member that is not known to work does not count.
/// </summary>
internal sealed class Redundancy
{
    /// <summary>The fewest voters or replicas whose majority survives the loss of one.</summary>
    private const int MinCopies = 3;

    private const string LowOnSpace = "is low on disk space";

    private readonly Dictionary<string, MemberFacts> _members;
    private readonly List<MemberFacts> _voters;
    private readonly IReadOnlyList<ShardedTableFacts> _tables;

    /// <param name="members">All but the read replicas, on which nothing depends.</param>
    /// <param name="tables">The sharded tables. The replicas of any other leaderless table are the voters.</param>
    /// <param name="doubt">Why those lists may be out of date; null if a leader has just confirmed them.</param>
    public Redundancy(IReadOnlyList<MemberFacts> members, IReadOnlyList<ShardedTableFacts> tables, string? doubt = null)
    {
        _members = members.ToDictionary(member => member.Id);
        _voters = [.. members.Where(member => member.IsVoter)];
        _tables = tables;
        Problems = doubt is null
            ?
            [
                .. members
                    .SelectMany(ProblemsOf)
                    .Concat(tables.SelectMany(ProblemsOf))
                    .Concat(OfVoters())
                    .OrderBy(one => one.Code),
            ]
            : [new(Unknown, doubt)];
    }

    /// <summary>The most urgent first. If there is none, any one member may be stopped.</summary>
    public IReadOnlyList<RedundancyProblem> Problems { get; }

    public bool IsDegraded => Problems.Any(problem => problem.IsDegradation);

    /// <summary>Why a member must not be stopped now; null if it may be.</summary>
    public RedundancyProblem? WhyNotStop(string id)
    {
        if (!_members.TryGetValue(id, out var member))
        {
            return null;
        }

        // A majority would survive some of these, but each unfinished repair needs the members that are left.
        var isNeeded = IsNeeded(member);
        return Problems.FirstOrDefault(problem =>
                problem.Code switch
                {
                    Unknown => true,
                    Repairing or Replacing or ReplicaIncomplete => isNeeded && problem.Node != id,
                    RowsUndelivered => problem.Node == id,
                    _ => false,
                }
            )
            ?? (member.IsVoter ? WhyQuorumNeeds(id) : null)
            ?? _tables.Select(table => WhyTableNeeds(table, id)).FirstOrDefault(why => why is not null)
            ?? (isNeeded && !member.IsDeliveryUnknown ? WhyMayHaveOnlyCopy(id) : null);
    }

    private static bool IsMajority(int some, int all) => 2 * some > all;

    private static bool AcceptsWrites(MemberFacts member) => member is { Trouble: null, IsDiskLow: false };

    /// <summary>Explains a missing majority by one of the members that accept no writes; null if all do.</summary>
    private static RedundancyProblem? Blame(IEnumerable<MemberFacts> members, string count, string? table = null) =>
        members
            .Where(member => !AcceptsWrites(member))
            .OrderBy(member => member.Trouble is null)
            .FirstOrDefault() switch
        {
            null => null,
            { Trouble: { } trouble, Id: var id } => new(MemberUnavailable, $"{count}: {id} {trouble}", id, table),
            { Id: var id } => new(DiskLow, $"{count}: {id} {LowOnSpace}", id, table),
        };

    private bool IsNeeded(MemberFacts member) =>
        member.IsVoter || _tables.Any(table => table.Groups.Any(group => group.Involves(member.Id)));

    private bool Exists((string Node, ulong Disk) owner) =>
        owner.Disk != 0 && _members.GetValueOrDefault(owner.Node)?.Disk == owner.Disk;

    private bool Works((string Node, ulong Disk) owner) => Exists(owner) && AcceptsWrites(_members[owner.Node]);

    private IEnumerable<RedundancyProblem> OfVoters() =>
        _voters.Count < MinCopies
            ? [new(TooFewVoters, $"the cluster has fewer than {MinCopies} voters, so its quorum needs all of them")]
            : BrokenLinks(_voters);

    private static IEnumerable<RedundancyProblem> BrokenLinks(List<MemberFacts> voters) =>
        from voter in voters
        from other in voters
        where voter.Trouble is null && other.Trouble is null && voter.BrokenLinks.Contains(other.Id)
        select new RedundancyProblem(LinkDown, $"{voter.Id} can't connect to {other.Id}", voter.Id);

    private IEnumerable<RedundancyProblem> ProblemsOf(MemberFacts member)
    {
        var id = member.Id;
        if (member.IsOutgoing)
        {
            yield return new(Replacing, $"{id} is being replaced, and still has its vote", id);
        }

        if (member.IsIncomplete)
        {
            var detail = $"{id}'s replica of the leaderless tables is still being copied from the other nodes";
            yield return new(ReplicaIncomplete, detail, id);
        }

        if (member.Trouble is { } trouble && (IsNeeded(member) || member.IsDeliveryUnknown))
        {
            yield return new(MemberUnavailable, $"{id} {trouble}", id);
        }

        if (member.IsDiskLow && IsNeeded(member))
        {
            yield return new(DiskLow, $"{id} {LowOnSpace}", id);
        }

        if (member.HasUndeliveredRows)
        {
            yield return new(RowsUndelivered, $"{id} has rows that it has yet to deliver to other replicas", id);
        }
    }

    private IEnumerable<RedundancyProblem> ProblemsOf(ShardedTableFacts table)
    {
        var name = table.Name;
        var lost = table.Groups.Where(group => !Array.TrueForAll(group.Owners, Exists)).Sum(group => group.Count);
        var few = table.Groups.Where(group => group.Owners.Length < table.N).Sum(group => group.Count);
        if (lost > 0)
        {
            var detail = Plural.Partitions(lost, name, "has lost a replica, and is", "have lost a replica, and are");
            yield return new(Repairing, $"{detail} not repaired yet", Table: name);
        }

        if (table.IsLoading)
        {
            yield return new(
                UnderReplicated,
                $"the rows of {name} have not been loaded since the restore",
                Table: name
            );
        }

        if (few > 0)
        {
            var detail = $"{Plural.Partitions(few, name, "has", "have")} fewer than {Plural.Of(table.N, "replica")}";
            yield return new(UnderReplicated, detail, Table: name);
        }

        if (table.N < MinCopies)
        {
            yield return new(
                TooFewReplicas,
                $"{name} has n = {table.N}, so a majority needs all replicas of a partition",
                Table: name
            );
        }
    }

    private RedundancyProblem? WhyQuorumNeeds(string id)
    {
        var others = _voters.FindAll(voter => voter.Id != id);
        var left = others.Count(AcceptsWrites);
        if (IsMajority(left, _voters.Count))
        {
            // The others must be able to elect a leader.
            return BrokenLinks(others).FirstOrDefault();
        }

        var quorum = (_voters.Count / 2) + 1;
        var count = $"the quorum is {quorum} of {_voters.Count} voters, and without {id} only {left} would work";
        return Blame(others, count) ?? new(TooFewVoters, count);
    }

    private RedundancyProblem? WhyMayHaveOnlyCopy(string id) =>
        _members.Values.FirstOrDefault(other => other.IsDeliveryUnknown) is { } down
            ? new(
                MemberUnavailable,
                $"{id} may have the only running copy of a leaderless write that {down.Id} has coordinated: "
                    + $"{down.Id} {down.Trouble}. Wait until it is back, or remove it",
                down.Id
            )
            : null;

    private RedundancyProblem? WhyTableNeeds(ShardedTableFacts table, string id)
    {
        // A moving partition needs a majority of its owners, and one of its next owners.
        var atRisk = table.Groups.Where(group => Needs(group.Owners) || Needs(group.Next)).ToList();
        if (atRisk.Count == 0)
        {
            return null;
        }

        var partitions = atRisk.Sum(group => group.Count);
        var count =
            $"without {id}, "
            + Plural.Partitions(
                partitions,
                table.Name,
                "would have no majority of its replicas",
                "would have no majority of their replicas"
            );
        var others = _members.Values.Where(other => other.Id != id && atRisk.Exists(group => group.Involves(other.Id)));
        return Blame(others, count, table.Name)
            ?? new(table.N < MinCopies ? TooFewReplicas : UnderReplicated, count, Table: table.Name);

        bool Needs((string Node, ulong Disk)[] owners) =>
            Array.Exists(owners, owner => owner.Node == id)
            && !IsMajority(owners.Count(owner => owner.Node != id && Works(owner)), owners.Length);
    }
}
