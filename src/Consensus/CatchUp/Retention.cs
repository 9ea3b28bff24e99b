using DotNext.Net.Cluster;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Snapshots;

namespace RaftCluster.Node.Consensus.CatchUp;

/// <summary>
/// Decides how much of this node's disk others may hold: the log for lagging members, and copies of the rows for
/// snapshots and backups. A holder keeps what it needs while it responds and gains, up to a share of the room, which is
/// the space that is left until the disk is low. So no holder can stop writes.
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
    private static readonly TimeSpan _silenceAfterSnapshot = TimeSpan.FromMinutes(1);

    // Writes come in bursts, so lags are compared only this far apart.
    private static readonly TimeSpan _trendInterval = TimeSpan.FromMinutes(1);

    private Dictionary<PeerMember, Trend> _trends = [];

    /// <summary>Ends what holds too much, and returns the first entry that the log must keep.</summary>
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

            var (votes, match, sent) = (peers.Voters.Contains(peer), stream.Match, sender.IndexIn(stream.Term));
            sender.Yields = isSendingToVoter && !votes;
            var isTooSlow = options.Measures.TooSlowMembers.Contains(peer.Member.Id) && match + 1 < keptAnyway;
            var needed = Math.Max(match, sent) + 1;
            if (needed < keptAnyway && needed >= log.FirstIndex && Responds(peer, hadSnapshot: sent > 0))
            {
                var lag = log.BytesFrom(needed);
                var held = lag - log.BytesFrom(keptAnyway) + copies.BytesHeldBy(sender.Copy);
                var trend = trends[peer] = Follow(match < sent ? null : _trends.GetValueOrDefault(peer), lag);

                // A member that falls further behind is better served by a snapshot, once that is the shorter way.
                if (
                    Fits(held, votes ? VoterShare : LearnerShare, space) && !(trend.IsLosing && lag > copies.RowBytes())
                )
                {
                    first = Math.Min(first, needed);
                }
                else
                {
                    sender.Abandon();
                    if (!isTooSlow)
                    {
                        Log.TooSlow(logger, peer.Member.Id, held);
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
        copies.RevokeUnless(held => Fits(held, BackupShare, space));
        return first;
    }

    // A little is always allowed, or a node with a low disk could neither be backed up nor fill its replacement.
    private static bool Fits(long held, double share, DiskSpace? space) =>
        space is null || held <= space.Margin || held <= share * (held + space.Free - space.Reserve - space.Working);

    private static bool Responds(PeerMember peer, bool hadSnapshot) =>
        peer.Status == ClusterMemberStatus.Available
        || peer.Snapshots!.Progress is not null
        || (hadSnapshot && peer.LastContact < _silenceAfterSnapshot);

    private Trend Follow(Trend? last, long lag) =>
        last is null || time.GetElapsedTime(last.At) >= _trendInterval
            ? new Trend(lag, time.GetTimestamp(), IsLosing: lag >= last?.Lag)
            : last;

    private sealed record Trend(long Lag, long At, bool IsLosing);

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
