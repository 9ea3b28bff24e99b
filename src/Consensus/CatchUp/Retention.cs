using DotNext.Net.Cluster;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Snapshots;

namespace RaftCluster.Node.Consensus.CatchUp;

/// <summary>
/// Limits the disk space that this node retains for others: the log for lagging members, and copies of the rows for
/// snapshots and backups. A member keeps its part of the log while it responds and is catching up. Each may use only a
/// share of the space that is left until the disk is low, so none of them can stop writes.
/// </summary>
internal sealed partial class Retention(
    IRaftLog log,
    PeerTable peers,
    SnapshotCache copies,
    ConsensusOptions options,
    TimeProvider time,
    ILogger logger
)
{
    private const double LearnerShare = 0.5;
    private const double VoterShare = 0.75;
    private const double BackupShare = VoterShare;

    // A snapshot is costly to repeat, so the log after it outlasts a broken connection or a restart.
    private static readonly TimeSpan _graceAfterSnapshot = TimeSpan.FromMinutes(1);

    // Writes come in bursts, so lags are compared only this far apart.
    private static readonly TimeSpan _trendInterval = TimeSpan.FromMinutes(1);

    private Dictionary<PeerMember, Trend> _trends = [];

    /// <summary>Ends transfers that retain too much, and returns the first entry that the log must keep.</summary>
    /// <param name="keptAnyway">The first entry that this node keeps when nobody holds anything.</param>
    public long Enforce(long keptAnyway)
    {
        var (space, first) = (options.DiskSpace?.Invoke(), keptAnyway);
        var isSendingToVoter = peers.Others.Any(static voter => voter.Snapshots?.Progress is not null);
        var trends = new Dictionary<PeerMember, Trend>();
        var tooSlow = new List<string>();
        foreach (var peer in peers.All)
        {
            if (peer.Snapshots is not { } sender)
            {
                continue;
            }

            if (peer.Supply is not { } stream)
            {
                // The transfer ends with its stream, and can resume if this node leads or feeds the member again.
                sender.Yields = false;
                continue;
            }

            // A voter's snapshot has priority over those of the other members.
            var isVoter = peers.Voters.Contains(peer);
            sender.Yields = isSendingToVoter && !isVoter;

            // The member needs the log after its last entry, or after the snapshot that it is being sent.
            var (match, snapshotIndex) = (stream.Match, sender.IndexIn(stream.Term));
            var needed = Math.Max(match, snapshotIndex) + 1;

            // It stays listed as too slow until it needs no extra log.
            var isTooSlow = options.Measures.TooSlowMembers.Contains(peer.Member.Id) && match + 1 < keptAnyway;
            if (needed < keptAnyway && needed >= log.FirstIndex && Responds(peer, hadSnapshot: snapshotIndex > 0))
            {
                var lag = log.BytesFrom(needed);
                var retained = lag - log.BytesFrom(keptAnyway) + copies.BytesHeldBy(sender.Copy);
                var trend = trends[peer] = UpdateTrend(
                    match < snapshotIndex ? null : _trends.GetValueOrDefault(peer),
                    lag
                );

                // A member that falls further behind is better served by a snapshot, once that is smaller than its lag.
                var fits = Fits(retained, isVoter ? VoterShare : LearnerShare, space);
                if (fits && !(trend.IsFallingBehind && lag > copies.RowBytes()))
                {
                    first = Math.Min(first, needed);
                }
                else
                {
                    sender.Abandon();
                    if (!isTooSlow)
                    {
                        Log.TooSlow(logger, peer.Member.Id, retained);
                    }

                    isTooSlow = true;
                }
            }

            if (isTooSlow)
            {
                tooSlow.Add(peer.Member.Id);
            }
        }

        (_trends, options.Measures.TooSlowMembers) = (trends, tooSlow);
        copies.RevokeUnless(retained => Fits(retained, BackupShare, space));
        return first;
    }

    // A little is always allowed, or a node with a low disk could neither be backed up nor fill its replacement.
    private static bool Fits(long retained, double share, DiskSpace? space) =>
        space is null
        || retained <= space.Margin
        || retained <= share * (retained + space.Free - space.Reserve - space.Working);

    private static bool Responds(PeerMember peer, bool hadSnapshot) =>
        peer.Status == ClusterMemberStatus.Available
        || peer.Snapshots!.Progress is not null
        || (hadSnapshot && peer.LastContact < _graceAfterSnapshot);

    private Trend UpdateTrend(Trend? last, long lag) =>
        last is null || time.GetElapsedTime(last.At) >= _trendInterval
            ? new Trend(lag, time.GetTimestamp(), IsFallingBehind: lag >= last?.Lag)
            : last;

    private sealed record Trend(long Lag, long At, bool IsFallingBehind);

    private static partial class Log
    {
        [LoggerMessage(
            1232,
            LogLevel.Warning,
            "{Peer} is too slow for the write rate, so {Bytes} bytes are no longer retained for it to catch up; it "
                + "needs a new snapshot"
        )]
        public static partial void TooSlow(ILogger logger, string peer, long bytes);
    }
}
