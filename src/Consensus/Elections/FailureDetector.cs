using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Detects that the leader's process has ended, sooner than the election timeout would. The operating system closes a
/// dead process's connections and refuses new ones at its address. Only a refused connection counts as proof: a
/// connection can break for many reasons, and a silent address may still have a leader behind it.
/// </summary>
internal sealed partial class FailureDetector(
    LeaderContact contact,
    PeerTable peers,
    ConsensusOptions options,
    Action<string> onLeaderGone,
    TimeProvider time,
    ILogger logger
) : IDisposable
{
    /// <summary>The pause between probes. A process that is exiting still accepts connections for a moment.</summary>
    private static readonly TimeSpan _probeInterval = TimeSpan.FromMilliseconds(10);

    private static readonly TimeSpan _probeTimeout = TimeSpan.FromMilliseconds(250);

    private readonly CancellationTokenSource _stopping = new();

    /// <summary>Called when a node's replication connection has closed. Probes that node if it is the leader.</summary>
    public void OnDisconnected(string node)
    {
        if (IsLastLeader(node) && peers.Find(node) is { Link: { } link } peer)
        {
            BackgroundTasks.Forget("failure detector", OnFailure.EndNode, ProbeAsync(peer.Member, link));
        }
    }

    public void Dispose() => _stopping.Cancel();

    private async Task ProbeAsync(Member leader, IPeerLink link)
    {
        try
        {
            // After an election timeout, the ordinary timer detects the failure.
            using var limit = new CancellationTokenSource(options.ElectionTimeout, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, _stopping.Token);
            while (await NeedsAnotherProbeAsync(leader, link, either.Token))
            {
                await Task.Delay(_probeInterval, time, either.Token);
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping, or the time is up without proof that the leader is gone.
        }
    }

    // Probes the leader once. Returns true to probe again; false if it is alive, was replaced, or was reported as gone.
    private async Task<bool> NeedsAnotherProbeAsync(Member leader, IPeerLink link, CancellationToken token)
    {
        using var limit = new TimeLimit(_probeTimeout, time, token);
        try
        {
            // The probe requests a read index. A node that responds without one may be exiting, or may have restarted.
            return await link.ConfirmAsync(limit.Token) is null && IsLastLeader(leader.Id);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // A connection that was accepted at the last moment may hang.
            return IsLastLeader(leader.Id);
        }
        catch (PeerUnavailableException lost)
        {
            // Any other error proves nothing, and a leader that was replaced meanwhile no longer matters.
            if (!lost.IsConnectionRefused || !IsLastLeader(leader.Id))
            {
                return IsLastLeader(leader.Id);
            }

            Log.Gone(logger, leader.Id, leader.Peer.ToString());
            onLeaderGone(leader.Id);
            return false;
        }
    }

    // Whether the node is the leader that this node has last heard from.
    private bool IsLastLeader(string node) => contact.LastLeader == node;

    private static partial class Log
    {
        [LoggerMessage(1252, LogLevel.Information, "the former leader {Leader} is down: {Address} refuses connections")]
        public static partial void Gone(ILogger logger, string leader, string address);
    }
}
