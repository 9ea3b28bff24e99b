using System.Collections.Immutable;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// A restore orders and skips files by the times in their names. Only the writer of a file can see that an older one
/// has a later date, because a clock was wrong, so it records that. Thread-safe.
/// </summary>
internal sealed class MisdatedFiles(IBackupStore store, string history)
{
    /// <summary>An empty file that makes a restore list the whole bucket. It sorts before all backups.</summary>
    public const string Marker = ".clock-was-wrong";

    /// <summary>Without the marker, no file is dated this much before an older one.</summary>
    public static readonly TimeSpan Tolerance = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private DateTimeOffset _latest;
    private volatile bool _isMarked;

    /// <summary>Records the date of a file that is in the store.</summary>
    public void Add(ArchivedFile file)
    {
        lock (_gate)
        {
            _latest = file.CreatedAt > _latest ? file.CreatedAt : _latest;
        }
    }

    /// <summary>Writes the marker if a file needs it. Call it before that file is stored.</summary>
    public async Task MarkIfNeededAsync(ArchivedFile next, CancellationToken token)
    {
        // The last segment of an idle node has the date of its last log entry, even with correct clocks.
        var hasRows = !next.IsSegment || next.Revision > next.Since;
        if (!_isMarked && hasRows && HasFileAfter(next.CreatedAt + Tolerance))
        {
            await store.WriteMarkerAsync(history, Marker, token);
            _isMarked = true;
        }
    }

    /// <summary>Finds <see cref="BackupHeader.Supersedes"/> for a backup that has not read any row yet.</summary>
    public async Task<ImmutableArray<long>> FindSupersededAsync(
        long revision,
        DateTimeOffset now,
        CancellationToken token
    )
    {
        if (!HasFileAfter(now))
        {
            return default;
        }

        var dates = await store
            .ListAsync(history, new ListingStart(ownPrefix: "", now, now), token)
            .Where(file => !file.IsSegment && file.Revision >= revision)
            .Select(file => file.CreatedAt.ToUnixTimeMilliseconds())
            .ToListAsync(token);
        return [.. dates];
    }

    private bool HasFileAfter(DateTimeOffset time)
    {
        lock (_gate)
        {
            return _latest > time;
        }
    }
}
