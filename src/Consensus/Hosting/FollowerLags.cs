using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>
/// Measures how far a member is behind the leader, in entries, bytes and time. The time comes from the timestamp that
/// the leader put in each entry.
/// </summary>
internal static class FollowerLags
{
    /// <summary>Only commands have a timestamp. The search for one skips at most this many other entries.</summary>
    private const int MaxSkipped = 8;

    public static FollowerLag Of(string member, long match, IRaftLog log, DateTimeOffset now)
    {
        var last = log.LastIndex;
        return match >= last
            ? new FollowerLag(member, Entries: 0, Bytes: 0, Age: TimeSpan.Zero)
            : new FollowerLag(member, last - match, log.BytesFrom(match + 1), AgeOf(match + 1, last, log, now));
    }

    /// <summary>
    /// The age of the first missing command; zero if none is found. If the log no longer has it, the oldest remaining
    /// one gives a lower bound.
    /// </summary>
    private static TimeSpan AgeOf(long first, long last, IRaftLog log, DateTimeOffset now)
    {
        var from = Math.Max(first, log.FirstIndex);
        for (var at = from; at <= Math.Min(last, from + MaxSkipped); at++)
        {
            // Read returns its first entry complete, whatever maximumBytes is. If it returns none, the log was
            // truncated meanwhile.
            if (log.Read(at, at, maximumBytes: 1) is not [var entry])
            {
                break;
            }

            if (entry.Kind == LogEntryKind.Command)
            {
                var createdAt = UnixTime.FromMicroseconds(EntryCodec.ReadHeader(entry.Payload.Span).Time);
                return now > createdAt ? now - createdAt : TimeSpan.Zero;
            }
        }

        return TimeSpan.Zero;
    }
}
