using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Backups.Archive;

namespace RaftCluster.Node.Core.Backups;

/// <summary>Where a restore stops. The default is the newest revision.</summary>
/// <param name="Revision">The last revision to restore.</param>
/// <param name="Time">The restore stops at the last revision that is not later than this.</param>
internal readonly record struct RestoreTarget(long? Revision = null, DateTimeOffset? Time = null)
{
    /// <summary>Whether a revision, with its time in microseconds since 1970, is after the target.</summary>
    public bool Excludes(long revision, long time) =>
        revision > Revision || (Time is { } limit && time > UnixTime.ToMicroseconds(limit));

    /// <summary>Whether a backup ends after the target.</summary>
    public bool Excludes(BackupHeader header) => Excludes(header.Revision, header.Time);

    /// <inheritdoc/>
    public override string ToString() =>
        this switch
        {
            { Revision: { } revision } => $"revision {revision}",
            { Time: { } time } => $"the time {RestorableRange.Format(time)}",
            _ => "the newest revision",
        };
}
