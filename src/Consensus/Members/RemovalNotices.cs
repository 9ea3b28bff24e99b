using System.Collections.Concurrent;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Keeps the link to a removed member open for a while. The leader goes on sending it the committed entries, so that it
/// learns of its removal.
/// </summary>
internal sealed class RemovalNotices(
    Replicator replicator,
    IRaftLog log,
    ConfigurationStore configurations,
    PeerTable peers,
    TimeProvider time
) : IDisposable
{
    /// <summary>
    /// How long the leader tries to notify a removed member. After that, other nodes tell it when it calls them.
    /// </summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);

    // The former members, with the timestamps of their removal.
    private readonly ConcurrentDictionary<PeerMember, long> _formerMembers = new();

    /// <summary>Called at each change of the members, with those that were removed or have another address.</summary>
    public void OnMembersLeft(IReadOnlyList<PeerMember> gone)
    {
        foreach (var peer in gone)
        {
            _formerMembers[peer] = time.GetTimestamp();
        }

        Refresh();
    }

    /// <summary>
    /// Closes the links to former members that need no notification any more, or can't get one. On a leader, it also
    /// starts to replicate the log to each member that has no stream of entries yet. Called periodically.
    /// </summary>
    public void Refresh()
    {
        var leadership = replicator.Current;
        foreach (var (peer, since) in _formerMembers)
        {
            var isDone = !NeedsNotice(peer, leadership?.Term ?? 0) || time.GetElapsedTime(since) > _timeout;
            if (isDone && _formerMembers.TryRemove(peer, out _))
            {
                peer.Close();
            }
        }

        leadership?.AddStreams();
    }

    public void Dispose()
    {
        foreach (var peer in _formerMembers.Keys)
        {
            peer.Close();
        }
    }

    // Whether this node should go on sending entries to a former member. leaderTerm is 0 unless this node leads.
    private bool NeedsNotice(PeerMember peer, long leaderTerm)
    {
        // Only a leader has a stream of entries to the member, and it has none to itself.
        if (peer.StreamIn(leaderTerm) is not { } stream)
        {
            return false;
        }

        // A name that is still among the peers was not removed, and has only changed its address.
        return peers.Find(peer.Member.Id) is null && !KnowsOfRemoval(stream);
    }

    // The member knows that the newest configuration is committed, and that one does not list it.
    private bool KnowsOfRemoval(AppendStream stream) =>
        configurations.Newest(log) is var newest
        && newest.Configuration.Find(stream.Peer.Member.Id) is null
        && stream.KnownCommit >= newest.Index;
}
