namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// Remembers which files one node has in its backup folder or bucket, according to the last listing and its own writes
/// since. The node decides from this what to write next. Full backups and increments are remembered one by one.
/// Segments, the small and frequent files between them, count only by the revisions that they cover. Thread-safe,
/// because segments are written while a full backup or a listing is under way.
/// </summary>
internal sealed class ArchiveLedger
{
    private readonly Lock _gate = new();

    // The full backups and increments, oldest first, and the names of those that this process wrote, in that order.
    private List<ArchivedFile> _backups = [];
    private readonly List<string> _writtenBackups = [];

    // The revisions that increments and segments cover, and the part that was written since the last listing started.
    private RevisionSpans _spans = new([]);
    private RevisionSpans _addedDuringListing = new([]);

    // The revision that the last segment reaches; null without segments.
    private long? _lastSegmentRevision;

    // Listing all files after a start may take minutes, so the node first looks up only the newest one. This is that
    // file's revision, until the listing has ended. Null at any other time.
    private long? _resumedAt;

    // The full backup that is being written; null for none.
    private BackupHeader? _pendingFull;

    // The highest log index in any file that this process wrote; null before the first, or if that file is lost.
    private long? _lastIndex;

    // The name of that file, now and when the last listing began.
    private string? _lastFile;
    private string? _lastFileBeforeListing;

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
    /// <remarks>
    /// It is usually <see cref="ArchivedRevision"/>. The other candidates cover three special cases.
    /// </remarks>
    public long? NextSegmentBase(Func<long, bool> isInHistory)
    {
        lock (_gate)
        {
            var archived = ArchivedRevision;

            // Segments reach 100, and a full backup has 120. Build on 100, so that 101 to 119 can be restored too.
            var overtakenSegment = _lastSegmentRevision < archived ? _lastSegmentRevision : null;

            // The node has compacted the revisions that follow the files. Build on the full backup that is being
            // written, or on the segments that already follow it.
            long? afterPendingFull = _pendingFull is { } pending ? _spans.ReachFrom(pending.Revision) : null;

            // The node has just started, and knows only its newest file. Build on that, or on the segments since.
            var beforeFirstListing = _resumedAt is null ? null : _lastSegmentRevision ?? _resumedAt;

            // Take the first candidate that the node's history still has.
            long?[] candidates = [overtakenSegment, archived, afterPendingFull, beforeFirstListing];
            return Array.Find(candidates, candidate => candidate is { } since && isInHistory(since));
        }
    }

    /// <summary>
    /// Whether a log entry needs no segment: it is in a file that this process wrote, or in the very first full backup,
    /// which is being written. Older files don't count, because their names have no log index.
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
            if (index >= (_lastIndex ?? 0))
            {
                (_lastIndex, _lastFile) = (index, file.Name);
            }

            _spans.Add(file);
            _addedDuringListing.Add(file);
            if (file.IsSegment)
            {
                _lastSegmentRevision = file.Revision;
            }
            else
            {
                _backups.Add(file);
                _writtenBackups.Add(file.Name);
            }
        }
    }

    /// <summary>Lets segments follow the node's newest file until the first listing has ended.</summary>
    public void ResumeAt(long revision)
    {
        lock (_gate)
        {
            _resumedAt = revision;
        }
    }

    /// <summary>Called before a listing, which may miss the segments that are written from now on.</summary>
    public void BeginListing()
    {
        lock (_gate)
        {
            _addedDuringListing = new([]);
            _lastFileBeforeListing = _lastFile;
        }
    }

    /// <summary>
    /// Makes a segment due if the listing lacks the file with the last log entry. Revisions don't show that loss if the
    /// file has only the progress of subscriptions.
    /// </summary>
    public void CheckLastFile(Func<string, bool> isLost)
    {
        lock (_gate)
        {
            if (_lastFile is not null && _lastFile == _lastFileBeforeListing && isLost(_lastFile))
            {
                (_lastIndex, _lastFile) = (null, null);
            }
        }
    }

    /// <summary>Starts again from a listing.</summary>
    /// <param name="files">The node's backups and its newest segment, from the oldest to the newest.</param>
    /// <param name="spans">The revisions of its segments. The ledger takes them over.</param>
    public void EndListing(List<ArchivedFile> files, RevisionSpans spans)
    {
        files.ForEach(spans.Add);
        lock (_gate)
        {
            _resumedAt = null;
            spans.Add(_addedDuringListing);
            _spans = spans;

            // Put the backups that this process wrote last, whatever the times in their names. Otherwise a backup from
            // before the clock was set back would stay the newest, and the next backup would always be due. IndexOf
            // returns -1 for all other backups, so those come first and keep their order.
            _backups = [.. files.Where(file => !file.IsSegment).OrderBy(file => _writtenBackups.IndexOf(file.Name))];
            _writtenBackups.RemoveAll(name => !_backups.Exists(file => file.Name == name));
            _lastSegmentRevision ??= files.FindLast(file => file.IsSegment)?.Revision;
        }
    }
}
