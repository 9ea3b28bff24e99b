namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// What one node has in its archive, according to the last listing and its own writes since. Thread-safe, because
/// segments are written while a full backup or a listing is under way.
/// </summary>
internal sealed class ArchiveLedger
{
    private readonly Lock _gate = new();
    private readonly List<string> _writtenBackups = [];
    private List<ArchivedFile> _backups = [];
    private RevisionSpans _spans = new([]);
    private RevisionSpans _addedDuringListing = new([]);
    private long? _lastSegment;
    private BackupHeader? _pendingFull;
    private long? _lastIndex;

    /// <summary>The newest full backup or increment; null for none.</summary>
    public ArchivedFile? Newest
    {
        get
        {
            lock (_gate)
            {
                return _backups.LastOrDefault();
            }
        }
    }

    /// <summary>
    /// The newest full backup and its increments; empty if there is no full backup, or there is a gap between them.
    /// </summary>
    public IReadOnlyList<ArchivedFile> Chain
    {
        get
        {
            lock (_gate)
            {
                var chain = _backups[Math.Max(0, _backups.FindLastIndex(file => file.IsFull))..];
                var isGapless = chain.Zip(chain.Skip(1)).All(pair => pair.Second.Since <= pair.First.Revision);
                return chain is [{ IsFull: true }, ..] && isGapless ? chain : [];
            }
        }
    }

    /// <summary>The newest revision that these files restore; null without a full backup.</summary>
    public long? ArchivedRevision
    {
        get
        {
            lock (_gate)
            {
                return _backups.FindLast(file => file.IsFull) is { } full ? _spans.ReachFrom(full.Revision) : null;
            }
        }
    }

    /// <summary>Records the full backup that is being written; null when that has ended.</summary>
    public void SetPendingFull(BackupHeader? header)
    {
        lock (_gate)
        {
            _pendingFull = header;
        }
    }

    /// <summary>The revision that the next segment builds on; null if a full backup must come first.</summary>
    /// <param name="isInHistory">Whether the node still has all revisions after a given one.</param>
    public long? NextSegmentBase(Func<long, bool> isInHistory)
    {
        lock (_gate)
        {
            // Prefer the last segment to a newer full backup, so that the revisions between them can be restored.
            var archived = ArchivedRevision;
            long?[] candidates =
            [
                _lastSegment < archived ? _lastSegment : null,
                archived,
                _pendingFull is { } pending ? _spans.ReachFrom(pending.Revision) : null,
            ];
            return Array.Find(candidates, candidate => candidate is { } since && isInHistory(since));
        }
    }

    /// <summary>
    /// Whether a file has the state after a log entry, or the first full backup will have it. Names have no index, so
    /// only the files of this process count.
    /// </summary>
    public bool HasEntry(long index)
    {
        lock (_gate)
        {
            return index <= _lastIndex || (ArchivedRevision is null && index <= _pendingFull?.Index);
        }
    }

    /// <summary>Records a file that the node has written, and the index of the last log entry in it.</summary>
    public void Add(ArchivedFile file, long index)
    {
        lock (_gate)
        {
            _lastIndex = Math.Max(index, _lastIndex ?? 0);
            _spans.Add(file);
            _addedDuringListing.Add(file);
            if (file.IsSegment)
            {
                _lastSegment = file.Revision;
            }
            else
            {
                _backups.Add(file);
                _writtenBackups.Add(file.Name);
            }
        }
    }

    /// <summary>Called before a listing, which may miss the segments that are written from now on.</summary>
    public void BeginListing()
    {
        lock (_gate)
        {
            _addedDuringListing = new([]);
        }
    }

    /// <summary>Replaces what is known by the node's files in a listing, from the oldest to the newest.</summary>
    public void EndListing(List<ArchivedFile> files)
    {
        var spans = new RevisionSpans(files);
        lock (_gate)
        {
            spans.Add(_addedDuringListing);
            _spans = spans;
            // What this process wrote is newest, whatever the names say. Otherwise a name from before the clock was
            // set back would stay the newest, and make one backup after the other due.
            _backups = [.. files.Where(file => !file.IsSegment).OrderBy(file => _writtenBackups.IndexOf(file.Name))];
            _writtenBackups.RemoveAll(name => !_backups.Exists(file => file.Name == name));
            _lastSegment ??= files.FindLast(file => file.IsSegment)?.Revision;
        }
    }
}
