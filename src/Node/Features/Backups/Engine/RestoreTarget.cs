using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups.Archive;

namespace RaftCluster.Node.Features.Backups;

/// <summary>Where a restore stops. The default is the newest revision.</summary>
/// <param name="Time">The restore stops at the last revision that is not later than this.</param>
internal readonly record struct RestoreTarget(long? Revision = null, DateTimeOffset? Time = null)
{
    /// <summary>Whether a revision, with its time in microseconds since 1970, is after the target.</summary>
    public bool Excludes(long revision, long time) =>
        revision > Revision || (Time is { } limit && time > LastMicrosecondOf(limit));

    /// <summary>Whether a backup ends after the target.</summary>
    public bool Excludes(BackupHeader header) => Excludes(header.Revision, header.Time);

    public override string ToString() =>
        this switch
        {
            { Revision: { } revision } => $"revision {revision}",
            { Time: { } time } => $"the time {RestorableRange.Format(time)}",
            _ => "the newest revision",
        };

    /// <summary>
    /// The change feed shows times in milliseconds. Such a time covers its whole millisecond, or a restore to the time
    /// of a change would leave that change out.
    /// </summary>
    private static long LastMicrosecondOf(DateTimeOffset time) =>
        UnixTime.ToMicroseconds(time) + (time.Microsecond == 0 ? TimeSpan.MicrosecondsPerMillisecond - 1 : 0);
}
