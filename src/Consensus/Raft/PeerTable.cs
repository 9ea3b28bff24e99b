using System.Collections;
using System.Collections.Immutable;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// The <see cref="PeerMember"/> objects of the current configuration. They are replaced atomically when the
/// configuration changes. Enumerating the table gives only the voters, because votes, commits and read indexes depend
/// on them.
/// </summary>
/// <param name="make">The <see cref="Factory"/>, if it is known already.</param>
internal sealed class PeerTable(Func<ConfiguredMember, PeerMember>? make = null) : IReadOnlyList<PeerMember>
{
    private volatile Peers _peers = new(All: [], Voters: [], Local: null);

    /// <summary>Raised when the table is replaced, or a member's match index rises.</summary>
    public event Action? Changed;

    /// <summary>
    /// Creates the object for a member. A node sets it last, because its members call back the components that use this
    /// table.
    /// </summary>
    public Func<ConfiguredMember, PeerMember>? Factory { private get; set; } = make;

    /// <summary>All members, voters and learners, this node among them.</summary>
    public ImmutableArray<PeerMember> All => _peers.All;

    public ImmutableArray<PeerMember> Voters => _peers.Voters;

    public string[] VoterNames => _peers.VoterNames;

    public ImmutableArray<PeerMember> Replicas => _peers.Replicas;

    /// <summary>This node; null when it is no member.</summary>
    public PeerMember? Local => _peers.Local;

    public bool LocalVotes => _peers.LocalVotes;

    public ImmutableArray<PeerMember> Others => _peers.Others;

    public int Count => Voters.Length;

    public PeerMember this[int index] => Voters[index];

    /// <summary>A member by its name; null when there is none.</summary>
    public PeerMember? Find(string id)
    {
        foreach (var peer in All)
        {
            if (peer.Member.Id == id)
            {
                return peer;
            }
        }

        return null;
    }

    /// <summary>
    /// Finds the disk that limits commits: among the majority of voters with the most free space, the one with the
    /// least. A voter that is down has none, whatever it reported last. Null when none of that majority has reported
    /// its space.
    /// </summary>
    public (string Node, PeerDiskSpace Room)? DiskSpaceOfMajority()
    {
        var voters = Voters;

        // How many of the working voters a commit can do without.
        var dispensable = (voters.Length - 1) / 2;
        foreach (var voter in voters)
        {
            dispensable -= voter.HelpsToCommit ? 0 : 1;
        }

        (string Node, PeerDiskSpace Room)? found = null;
        foreach (var voter in voters)
        {
            if (voter is not { HelpsToCommit: true, DiskSpace: { } space })
            {
                continue;
            }

            // Skip the fullest disks, as long as commits do not need them. With 1, 5 and 9 GB free, the result is the
            // voter with 5 GB.
            var isNeededForMajority = CountWithAtMost(space) > dispensable;
            if (isNeededForMajority && (found is null || HasLess(space, found.Value.Room)))
            {
                found = (voter.Member.Id, space);
            }
        }

        return found;

        // Counts the working voters with no more free space. It runs for each write, so it must not allocate.
        int CountWithAtMost(PeerDiskSpace space)
        {
            var count = 0;
            foreach (var other in voters)
            {
                count += other is { HelpsToCommit: true, DiskSpace: { } free } && !HasLess(space, free) ? 1 : 0;
            }

            return count;
        }

        // A disk that reports itself as low is fuller than any that does not, whatever their sizes.
        static bool HasLess(PeerDiskSpace one, PeerDiskSpace other) =>
            one.IsLow == other.IsLow ? one.Free < other.Free : one.IsLow;
    }

    /// <summary>Builds the table for another configuration. Unchanged members keep their objects.</summary>
    public Peers BuildFor(ClusterConfiguration configuration)
    {
        var all = configuration
            .Members.Select(member =>
                (
                    member.IsVoter,
                    member.IsReplica,
                    Peer: All.FirstOrDefault(peer => peer.Member == member.Member) ?? Make(member)
                )
            )
            .ToArray();
        return new Peers(
            [.. all.Select(member => member.Peer)],
            [.. all.Where(member => member.IsVoter).Select(member => member.Peer)],
            all.Select(member => member.Peer).FirstOrDefault(peer => !peer.IsRemote)
        )
        {
            Replicas = [.. all.Where(member => member.IsReplica).Select(member => member.Peer)],
        };
    }

    /// <summary>Installs a table that <see cref="BuildFor"/> built.</summary>
    /// <returns>The members that were removed or have changed their address.</returns>
    public IReadOnlyList<PeerMember> Replace(Peers next)
    {
        var gone = All.Except(next.All).ToArray();
        _peers = next;
        Changed?.Invoke();
        return gone;
    }

    public IEnumerator<PeerMember> GetEnumerator() => Voters.AsEnumerable().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private PeerMember Make(ConfiguredMember member)
    {
        var peer =
            Factory?.Invoke(member) ?? throw new InvalidOperationException("the peer table has no member factory yet");
        peer.Matched += () => Changed?.Invoke();
        return peer;
    }

    internal sealed record Peers(ImmutableArray<PeerMember> All, ImmutableArray<PeerMember> Voters, PeerMember? Local)
    {
        /// <summary>The voters other than this node. Cached, because each response reads it.</summary>
        public ImmutableArray<PeerMember> Others { get; } = [.. Voters.Where(voter => voter.IsRemote)];

        public ImmutableArray<PeerMember> Replicas { get; init; } = [];

        public string[] VoterNames { get; } = [.. Voters.Select(voter => voter.Member.Id)];

        public bool LocalVotes { get; } = Local is not null && Voters.Contains(Local);
    }
}
