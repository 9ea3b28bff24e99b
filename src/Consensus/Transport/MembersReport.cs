using System.Collections.Immutable;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// A node's newest committed configuration, as it reports it in a handshake. Copies of a cluster share its ids, and
/// repeat its terms and indexes, so only the members' addresses tell them apart.
/// </summary>
/// <param name="Index">The index of that configuration.</param>
/// <param name="Committed">A committed entry before any later configuration; the default if unknown.</param>
/// <param name="Members">
/// The <see cref="ProcessStamp.HashOf"/> each member but the read replicas; empty if they are unknown.
/// </param>
internal sealed record MembersReport(long Index, LogMark Committed, ImmutableArray<ulong> Members)
{
    /// <summary>The entry of its newest configuration, committed or not; null if it may have lost that.</summary>
    public LogMark? Newest { get; init; }

    public bool HasLostDisk => Newest is null;

    public bool IsNewest => Newest?.Index == Index;

    /// <summary>Whether the node leads, or has just heard from a leader.</summary>
    public bool HasLeader { get; init; }

    public bool Leads { get; init; }

    /// <summary>Whether it has had a leader since its process started.</summary>
    public bool HadLeader { get; init; }

    /// <summary>What it requires of its clients. A read replica speaks for no cluster, and reports none.</summary>
    public ClientAuthentication Authentication { get; init; }

    public static ImmutableArray<ulong> HashesOf(ClusterConfiguration configuration) =>
        [
            .. configuration
                .Members.Where(static one => !one.IsReplica)
                .Select(static one => ProcessStamp.HashOf(one.Member)),
        ];

    public bool Lists(Member member) => Members.Contains(ProcessStamp.HashOf(member));

    /// <summary>Whether a member of the other configuration is missing here, or has other addresses.</summary>
    public bool Displaces(MembersReport other) => !Members.IsEmpty && !other.Members.All(Members.Contains);

    /// <summary>Whether the two have different members, and neither can be an earlier state of the other.</summary>
    public bool HasForkedFrom(MembersReport other) =>
        (Excludes(other) || other.Excludes(this)) && Displaces(other) && other.Displaces(this);

    public long[] ToNumbers() =>
        [
            Index,
            Committed.Term,
            Committed.Index,
            (Newest is null ? 0 : 1)
                | (HasLeader ? 2 : 0)
                | (Leads ? 4 : 0)
                | (HadLeader ? 8 : 0)
                | ((int)Authentication << 4),
            Newest?.Term ?? 0,
            Newest?.Index ?? 0,
            Members.Length,
            .. Members.Select(static hash => unchecked((long)hash)),
        ];

    public static MembersReport Read(ref SpanReader reader)
    {
        var (index, committed, flags) = (reader.I64(), new LogMark(reader.I64(), reader.I64()), reader.I64());
        var newest = new LogMark(reader.I64(), reader.I64());
        var members = ImmutableArray.CreateBuilder<ulong>();
        for (var left = reader.I64(); left > 0; left--)
        {
            members.Add(reader.U64());
        }

        return new(index, committed, members.DrainToImmutable())
        {
            Newest = (flags & 1) != 0 ? newest : null,
            HasLeader = (flags & 2) != 0,
            Leads = (flags & 4) != 0,
            HadLeader = (flags & 8) != 0,
            Authentication = (ClientAuthentication)((flags >> 4) & 3),
        };
    }

    // This log has something else at the other's configuration, or an earlier term after the other's commit. Index 0
    // is not an entry: each node takes that configuration from its own options.
    private bool Excludes(MembersReport other) =>
        (other.Index > 0 && Index <= other.Index && other.Index <= Committed.Index)
        || (other.Committed.Index <= Committed.Index && other.Committed.Term > Committed.Term);
}
