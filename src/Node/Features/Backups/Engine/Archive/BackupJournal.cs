using System.Globalization;
using System.Text;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// Whether a file in a node's backup folder or bucket is a backup of the rows that the node has now. It may instead be
/// of another history: that of an earlier cluster with the same name, or one that was lost when the cluster's disks
/// were replaced by old copies.
/// </summary>
internal enum FileVerdict
{
    /// <summary>The node wrote it from the history that it has now, so it may build on it and remove it.</summary>
    Own,

    /// <summary>
    /// It may be of another history, so the node leaves it alone: it neither builds on it nor removes it.
    /// </summary>
    Unproven,

    /// <summary>It had a revision before the cluster did, so it is certainly of another history.</summary>
    Foreign,
}

/// <summary>
/// Remembers across restarts which files in the store (the backup folder or bucket) this node wrote, and which of its
/// uploads were completed. Each file's entry has its <see cref="FileVerdict"/>. Thread-safe.
/// </summary>
/// <remarks>
/// The node calls <see cref="Claim"/> before each upload, and <see cref="Confirm"/> after it. After each listing of the
/// store, <see cref="FileOwnership"/> judges the other files, and passes their verdicts to <see cref="Update"/>.
/// <para>
/// The journal is a file in the data folder. If that folder is replaced by an old copy, the node therefore no longer
/// takes the later backups for its own. An entry is a line <c>VERDICT NAME</c>, and optionally a line <c>Length BYTES
/// NAME</c>. Later lines override earlier ones.
/// </para>
/// <para>
/// Segments are the small, frequent files between backups, and may number a million. So only the newest have entries,
/// and an entry that is not <c>Own</c> covers the older segments of the same node. For example, if node A's segment at
/// revision 500 is <c>Unproven</c>, so are A's earlier segments that have no entry. A file's <c>Prefix</c> identifies
/// the node that wrote it.
/// </para>
/// </remarks>
internal sealed class BackupJournal(string dataFolder)
{
    public const string FileName = "backup-journal";

    /// <summary>
    /// How many of each node's newest segments have entries. <see cref="Update"/> also keeps this many of the last
    /// entries even if a listing lacks their files, which may have been written after the listing began.
    /// </summary>
    public const int RecentFiles = 1000;

    private const string LengthWord = JournalLines.LengthWord;

    /// <summary>The first line of the file while <see cref="IsNew"/> is true.</summary>
    private const string NewWord = "New";

    /// <summary>The length of a file whose upload has begun, and was not confirmed.</summary>
    private const long Unconfirmed = -1;

    /// <summary>How much earlier a file may be dated than one that was written before it, by any node.</summary>
    private static readonly TimeSpan _dateTolerance = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private readonly string _path = Path.Combine(dataFolder, FileName);

    // By file name, in the order in which they were first recorded.
    private OrderedDictionary<string, Entry> _entries = [];

    // For each node's prefix, the revision of its newest segment that is not Own. That entry covers the older ones.
    private Dictionary<string, long> _coveredUpTo = [];

    // How many entries were added since DropOldSegments last ran.
    private int _addedSinceDrop;

    // How many entries were dropped from memory, and are still in the file. It is rewritten when they are too many.
    private int _staleInFile;
    private bool _isLoaded;
    private bool _isNew;

    /// <summary>Whether the node has yet to judge the files in its store for the first time.</summary>
    public bool IsNew
    {
        get
        {
            lock (_gate)
            {
                Load();
                return _isNew || !File.Exists(_path);
            }
        }
    }

    /// <summary>
    /// Creates the file, so that uploads can be recorded before the first listing has ended. <see cref="IsNew"/> stays
    /// true until <see cref="Update"/>, also after a restart.
    /// </summary>
    public void BeginEarly()
    {
        lock (_gate)
        {
            Load();
            _isNew = true;
            Rewrite();
        }
    }

    /// <summary>The recorded verdict on a backup; null if the journal does not know it.</summary>
    public FileVerdict? VerdictOf(ArchivedFile file)
    {
        lock (_gate)
        {
            Load();
            if (_entries.TryGetValue(file.Name, out var entry))
            {
                return entry.Verdict;
            }

            var isCovered =
                file.IsSegment && _coveredUpTo.TryGetValue(file.Prefix, out var upTo) && file.Revision <= upTo;
            return isCovered ? FileVerdict.Unproven : null;
        }
    }

    /// <summary>Whether the journal has an entry with this name.</summary>
    public bool Has(string name)
    {
        lock (_gate)
        {
            Load();
            return _entries.ContainsKey(name);
        }
    }

    /// <summary>Whether the node began to upload a listed file, and the store is not known to have all of it.</summary>
    public bool IsIncomplete(ArchivedFile file)
    {
        lock (_gate)
        {
            Load();
            return _entries.GetValueOrDefault(file.Name) is { Verdict: FileVerdict.Own, Length: { } length }
                && length != file.Bytes;
        }
    }

    /// <summary>
    /// Chooses how far back a listing must go. It must show this node's newest full backup and the files after it, and
    /// everything that any node has written since this node's newest file.
    /// </summary>
    /// <param name="newestOnly">Whether this node's files, too, are needed only from its newest one on.</param>
    /// <returns>
    /// Null if all files must be listed: the node has no full backup, or must see whether foreign files are still
    /// there.
    /// </returns>
    public ListingStart? RecentListing(bool newestOnly)
    {
        lock (_gate)
        {
            Load();
            var own = _entries
                .Values.Where(entry => entry is { Verdict: FileVerdict.Own, Length: not Unconfirmed })
                .Select(entry => entry.File)
                .ToList();
            var fullAt = own.FindLastIndex(file => file.IsFull);
            if (fullAt < 0 || _entries.Values.Any(entry => entry.Verdict == FileVerdict.Foreign))
            {
                return null;
            }

            // A listing selects files by the times in their names. So start at the earliest time of the full backup and
            // the files that build on it. If the clock was set back, that may be before the full backup's own time.
            var full = own[fullAt];
            var oldest = own.Where((file, at) => file.IsSegment ? file.Revision > full.Revision : at >= fullAt)
                .Min(file => file.CreatedAt);
            var newest = own.Max(ArchivedFile.Order)!.CreatedAt;
            return new ListingStart(
                full.Prefix,
                own: (newestOnly ? newest : oldest) - _dateTolerance,
                others: newest - _dateTolerance
            );
        }
    }

    /// <summary>Whether the node has written more segments than the journal names.</summary>
    public bool HasManySegments
    {
        get
        {
            lock (_gate)
            {
                Load();
                return _entries.Count > RecentFiles;
            }
        }
    }

    /// <summary>Records a file as this node's before its upload, so that no crash leaves it unproven.</summary>
    public void Claim(ArchivedFile file) => Append(new Entry(file, FileVerdict.Own, Unconfirmed));

    /// <summary>Records that the store has confirmed the upload of a claimed file, with its length.</summary>
    public void Confirm(ArchivedFile file) => Append(new Entry(file, FileVerdict.Own, file.Bytes));

    /// <summary>Records what a listing has shown, atomically, and forgets backups that are long gone.</summary>
    /// <param name="changes">New verdicts, which replace those recorded under the same names.</param>
    /// <param name="isGone">Whether the listing would have shown a name, and has not.</param>
    public void Update(IReadOnlyDictionary<ArchivedFile, FileVerdict> changes, Func<string, bool> isGone)
    {
        lock (_gate)
        {
            Load();
            var coveredNodesBefore = _coveredUpTo.Count;
            var recentFrom = _entries.Count - RecentFiles;

            // 1. Forget the files that are gone, unless their entries are recent. An entry that covers older segments
            // goes at once, or it would also cover those of the next cluster that uses this store.
            Retain((entry, at) => !isGone(entry.File.Name) || (at >= recentFrom && !entry.CoversOlderSegments));

            // 2. Record the new verdicts.
            foreach (var (file, verdict) in changes)
            {
                _entries[file.Name] = new Entry(file, verdict, Length: null);
            }

            // 3. If the segment at revision 500 has just become Unproven, the node's entry for 490 must follow.
            // Otherwise VerdictOf would still find that entry, and return Own.
            FindCoveredSegments();
            foreach (var (name, entry) in _entries.Where(each => IsCoveredByChange(each.Value)).ToList())
            {
                _entries[name] = entry with { Verdict = FileVerdict.Unproven };
            }

            // 4. Save any change of a verdict at once. Entries that were merely forgotten can wait.
            if (changes.Count > 0 || _coveredUpTo.Count != coveredNodesBefore || IsNew)
            {
                _isNew = false;
                Rewrite();
            }

            RewriteIfMostlyStale();
        }

        bool IsCoveredByChange(Entry entry) =>
            entry is { Verdict: FileVerdict.Own, File.IsSegment: true }
            && changes.Any(change =>
                change is { Value: not FileVerdict.Own, Key.IsSegment: true }
                && change.Key.Prefix == entry.File.Prefix
                && change.Key.Revision >= entry.File.Revision
            );
    }

    private void Append(Entry entry)
    {
        lock (_gate)
        {
            Load();

            // A listing during the upload may have given the file another verdict, which must stay.
            if (_entries.GetValueOrDefault(entry.File.Name) is { Verdict: not FileVerdict.Own })
            {
                return;
            }

            using (var file = File.OpenHandle(_path, FileMode.OpenOrCreate, FileAccess.Write))
            {
                RandomAccess.Write(file, Encoding.UTF8.GetBytes(entry.Lines), RandomAccess.GetLength(file));
                FileSync.Sync(file, _path);
            }

            Remember(entry);
            RewriteIfMostlyStale();
        }
    }

    /// <summary>Reads the file at the first use, so that a failure is reported like that of a backup.</summary>
    private void Load()
    {
        if (_isLoaded)
        {
            return;
        }

        var leftOut = File.Exists(_path) ? JournalLines.Read(_path, RecentFiles, Parse) : 0;
        _staleInFile += leftOut;
        FindCoveredSegments();
        _isLoaded = true;
    }

    private void Parse(string line)
    {
        switch (line.Split(' '))
        {
            case [NewWord]:
                _isNew = true;
                break;
            case [var word, var name]
                when Enum.TryParse<FileVerdict>(word, out var verdict)
                    && ArchivedFile.Parse(name, history: "", bytes: 0) is { } file:
                Remember(new Entry(file, verdict, _entries.GetValueOrDefault(name)?.Length));
                break;
            case [LengthWord, var number, var name]
                when long.TryParse(number, CultureInfo.InvariantCulture, out var length)
                    && _entries.TryGetValue(name, out var entry):
                _entries[name] = entry with { Length = length };
                break;
        }
    }

    private void Remember(Entry entry)
    {
        // Drop the old segments before adding the entry. While the file is loaded, the next line may have the length of
        // this entry, and must still find it.
        if (_addedSinceDrop >= RecentFiles)
        {
            DropOldSegments();
        }

        var before = _entries.Count;
        _entries[entry.File.Name] = entry;
        _addedSinceDrop += _entries.Count - before;
    }

    /// <summary>Keeps only the newest segments of each node and verdict, and all unconfirmed uploads.</summary>
    private void DropOldSegments()
    {
        _addedSinceDrop = 0;
        var old = _entries
            .Values.Where(each => each.File.IsSegment && each.Length != Unconfirmed)
            .GroupBy(each => (each.File.Prefix, each.Verdict), each => each.File)
            .SelectMany(files => files.OrderDescending(ArchivedFile.Order).Skip(RecentFiles))
            .ToHashSet(ReferenceEqualityComparer.Instance);
        Retain((each, _) => !old.Contains(each.File));
    }

    /// <summary>Drops entries from memory. <paramref name="stays"/> gets each entry with its index.</summary>
    private void Retain(Func<Entry, int, bool> stays)
    {
        var before = _entries.Count;
        _entries = new(_entries.Where((each, at) => stays(each.Value, at)));
        _staleInFile += before - _entries.Count;
    }

    private void FindCoveredSegments() =>
        _coveredUpTo = _entries
            .Values.Where(entry => entry.CoversOlderSegments)
            .GroupBy(entry => entry.File.Prefix)
            .ToDictionary(node => node.Key, node => node.Max(entry => entry.File.Revision));

    private void RewriteIfMostlyStale()
    {
        if (_staleInFile > Math.Max(RecentFiles, _entries.Count))
        {
            Rewrite();
        }
    }

    private void Rewrite()
    {
        var lines = _entries.Values.Select(entry => entry.Lines).Prepend(_isNew ? NewWord : "");
        SmallFile.Replace(LocalDisk.Instance, _path, Encoding.UTF8.GetBytes(string.Concat(lines)));
        _staleInFile = 0;
    }

    /// <summary>
    /// What is known of one file. <c>Length</c> is null if it was judged from a listing, and not recorded at its
    /// upload.
    /// </summary>
    private sealed record Entry(ArchivedFile File, FileVerdict Verdict, long? Length)
    {
        public bool CoversOlderSegments => File.IsSegment && Verdict != FileVerdict.Own;

        /// <summary>
        /// Its text in the file. Each line starts with its line break, so a line that a crash has cut short does not
        /// spoil the next.
        /// </summary>
        public string Lines =>
            $"\n{Verdict} {File.Name}"
            + (
                Length is null
                    ? ""
                    : string.Create(CultureInfo.InvariantCulture, $"\n{LengthWord} {Length} {File.Name}")
            );
    }
}
