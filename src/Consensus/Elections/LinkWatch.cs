using System.Net.Sockets;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Shared;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Probes this node's links to the other members. Followers exchange nothing while there is a leader, so a partition
/// between two of them would otherwise show only when an election fails. Read replicas are left out on both ends.
/// </summary>
internal sealed partial class LinkWatch(PeerTable peers, TimeProvider time, ILogger logger) : Background("link probes")
{
    private const int FailuresInARow = 3;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(2);

    // Each round replaces the table, so readers need no lock.
    private volatile Dictionary<PeerMember, Link> _links = [];

    /// <summary>Why this node can't connect to a member; null unless that is known to fail.</summary>
    public string? FailureOf(PeerMember peer) => _links.GetValueOrDefault(peer)?.Failure;

    /// <summary>Probes each link whose last probe has ended, so that an unresponsive member delays no other.</summary>
    public Task ProbeAsync(CancellationToken token)
    {
        var members = peers.All.Except(peers.Replicas).ToList();
        var others = members.Exists(static peer => !peer.IsRemote) ? members.FindAll(static peer => peer.IsRemote) : [];
        var links = _links = others.ToDictionary(peer => peer, peer => _links.GetValueOrDefault(peer) ?? new Link());
        return Task.WhenAll(
            links
                .Where(static each => each.Value.Probe.IsCompleted)
                .Select(each => each.Value.Probe = ProbeAsync(each.Key, each.Value, token))
        );
    }

    protected override async Task RunAsync(CancellationToken token)
    {
        while (true)
        {
            await SharedTimer.DelayAsync(_interval, time, token);
            BackgroundTasks.Forget("round of link probes", OnFailure.Log, ProbeAsync(token));
        }
    }

    private static string Explain(Member member, PeerUnavailableException lost) =>
        lost.InnerException
            is SocketException
            {
                SocketErrorCode: SocketError.HostNotFound or SocketError.TryAgain or SocketError.NoData
            }
            ? $"the name {member.Peer.Host} {MatchedPhrases.Unresolved}"
            : lost.Message;

    private async Task ProbeAsync(PeerMember peer, Link link, CancellationToken token)
    {
        try
        {
            // Nodes of every release respond to a request for a read index, whether they lead or not.
            await peer.Link!.ConfirmAsync(token);
            if (link.Failure is not null)
            {
                LogRestored(logger, peer.Member.Id);
            }

            link.Failures = 0;
            link.Failure = null;
        }
        catch (PeerUnavailableException lost)
        {
            // A request that was sent may only be slow. Its connection is closed now, so the next probe opens one.
            if (lost.IsSent || ++link.Failures < FailuresInARow)
            {
                return;
            }

            var why = link.Failure = Explain(peer.Member, lost);
            if (link.Failures == FailuresInARow)
            {
                // A stopped process is usual during a restart, and a rejected handshake has its own warning.
                var level =
                    lost.IsConnectionRefused || lost.InnerException is null ? LogLevel.Information : LogLevel.Warning;
                LogBroken(logger, level, peer.Member.Id, why);
            }
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            // This node is stopping.
        }
    }

    [LoggerMessage(EventId = 1258, Message = "can't connect to {Peer}: {Reason}")]
    private static partial void LogBroken(ILogger logger, LogLevel level, string peer, string reason);

    [LoggerMessage(1259, LogLevel.Information, "this node can connect to {Peer} again")]
    private static partial void LogRestored(ILogger logger, string peer);

    private sealed class Link
    {
        public Task Probe { get; set; } = Task.CompletedTask;

        public int Failures { get; set; }

        public string? Failure { get; set; }
    }
}
