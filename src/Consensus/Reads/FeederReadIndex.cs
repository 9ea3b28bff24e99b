using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// Gets a read replica's read indexes through its feeder, which merges them with its own. The feeder's request to the
/// leader starts after this one has arrived, so the index is as good as one from the leader.
/// </summary>
internal sealed class FeederReadIndex(PeerTable peers, ConsensusOptions options, TimeProvider time)
{
    // A feeder that can send but not be called would otherwise delay every read.
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromSeconds(10);

    private volatile Route? _route;

    /// <summary>Called for each request of a feeder.</summary>
    public void OnFedBy(string feeder)
    {
        if (peers.Find(feeder)?.Link is { } link)
        {
            var route = _route is { } known && known.Link == link ? known : new Route(link, options, time);
            route.FedAt = time.GetTimestamp();
            _route = route;
        }
    }

    /// <returns>The index to wait for; null if the caller must ask the leader.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public ValueTask<long?> GetAsync(CancellationToken cancellation) =>
        _route is { IsUsable: true } route ? new(route.Rounds.JoinAsync(cancellation)) : default;

    private sealed class Route
    {
        private readonly TimeSpan _maxSilence;
        private readonly TimeProvider _time;
        private long _failedAt;

        public Route(IPeerLink link, ConsensusOptions options, TimeProvider time)
        {
            (Link, _maxSilence, _time) = (link, options.ElectionTimeout, time);
            Rounds = new SharedRound(AskAsync, () => link.PacingOf(PeerChannel.Questions));
        }

        public IPeerLink Link { get; }

        public SharedRound Rounds { get; }

        public long FedAt { get; set; }

        public bool IsUsable =>
            _time.GetElapsedTime(FedAt) < _maxSilence
            && (_failedAt == 0 || _time.GetElapsedTime(_failedAt) > _pauseAfterFailure);

        private async Task<long?> AskAsync()
        {
            try
            {
                return IsUsable ? (await Link.RelayConfirmAsync(CancellationToken.None))?.Index : null;
            }
            catch (PeerUnavailableException)
            {
                _failedAt = _time.GetTimestamp();
                return null;
            }
        }
    }
}
