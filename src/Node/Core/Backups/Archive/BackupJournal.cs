using System.Globalization;
using System.Text;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>What a node knows of where a file in its backup folder or bucket comes from.</summary>
internal enum FileOrigin
{
    /// <summary>The node wrote it from the history that it has now, so it may build on it and remove it.</summary>
    Own,

    /// <summary>It may be of another history, so the node leaves it alone.</summary>
    Unproven,

    /// <summary>It had a revision before the cluster did, so it is certainly of another history.</summary>
    Foreign,
}

/// <summary>
/// A file in the data folder with the <see cref="FileOrigin"/> of backups, by their names. It shares the fate of the
/// node's rows: if the data folder is lost or replaced by an old copy, the node no longer knows the later backups as
/// its own. It also records which uploads were confirmed, and their lengths. Thread-safe.
/// </summary>
/// <remarks>
/// It names only the newest segments, so it does not grow with the archive's age. A segment that is left alone stands
/// for its node's segments up to its revision. Any other older segment has no recorded origin.
/// </remarks>
internal sealed class BackupJournal(string dataFolder)
{
    /// <summary>The name of the file.</summary>
    public const string FileName = "backup-journal";

    /// <summary>
    /// How many of a node's segments are named. So many of the last entries also stay if a listing lacks their files,
    /// because it may be older than they are.
    /// </summary>
    public const int RecentFiles = 1000;

    private const string LengthWord = JournalLines.LengthWord;

    /// <summary>The first line of a journal that was begun before the node had judged the files in its store.</summary>
    private const string NewWord = "New";

    /// <summary>The length of a file whose upload has begun, and was not confirmed.</summary>
    private const long Unconfirmed = -1;

    /// <summary>How much earlier a file may be dated than one that was written before it, by any node.</summary>
    private static readonly TimeSpan _dateTolerance = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private readonly string _path = Path.Combine(dataFolder, FileName);
    private OrderedDictionary<string, Entry> _entries = [];

    // By a node's prefix: the revision up to which its segments are left alone.
    private Dictionary<string, long> _leftAloneUpTo = [];

    // How many entries were added since old segments were dropped, and how many the file has that memory does not.
    private int _added;
    private int _dropped;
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

    /// <summary>Lets a new journal record uploads, and stay new until <see cref="Update"/>.</summary>
    public void BeginEarly()
    {
        lock (_gate)
        {
            Load();
            _isNew = true;
            Rewrite();
        }
    }

    /// <summary>The recorded origin of a backup; null if the journal does not know it.</summary>
    public FileOrigin? OriginOf(ArchivedFile file)
    {
        lock (_gate)
        {
            Load();
            if (_entries.TryGetValue(file.Name, out var entry))
            {
                return entry.Origin;
            }

            var isLeftAlone = file.IsSegment && file.Revision <= _leftAloneUpTo.GetValueOrDefault(file.Prefix, -1);
            return isLeftAlone ? FileOrigin.Unproven : null;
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
            return _entries.GetValueOrDefault(file.Name) is { Origin: FileOrigin.Own, Length: { } length }
                && length != file.Bytes;
        }
    }

    /// <summary>
    /// Where a listing can start that must show all that the node builds on, and all that any node has written since
    /// the node's newest file.
    /// </summary>
    /// <param name="newestOnly">Whether the latter is enough.</param>
    /// <returns>Null if the node has no full backup, or must see whether foreign files are still there.</returns>
    public ListingStart? RecentListing(bool newestOnly)
    {
        lock (_gate)
        {
            Load();
            var own = _entries
                .Values.Where(entry => entry is { Origin: FileOrigin.Own, Length: not Unconfirmed })
                .Select(entry => entry.File)
                .ToList();
            var fullAt = own.FindLastIndex(file => file.IsFull);
            if (fullAt < 0 || _entries.Values.Any(entry => entry.Origin == FileOrigin.Foreign))
            {
                return null;
            }

            // After the clock was set back, a file is dated before the full backup that it builds on.
            var full = own[fullAt];
            var oldest = own.Where((file, at) => file.IsSegment ? file.Revision > full.Revision : at >= fullAt)
                .Min(file => file.CreatedAt);
            var newest = own.Max(ArchivedFile.Order)!.CreatedAt;
            return new(full.Prefix, (newestOnly ? newest : oldest) - _dateTolerance, newest - _dateTolerance);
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
    public void Claim(ArchivedFile file) => Append(new Entry(file, FileOrigin.Own, Unconfirmed));

    /// <summary>Records that the store has confirmed the upload of a claimed file, with its length.</summary>
    public void Confirm(ArchivedFile file) => Append(new Entry(file, FileOrigin.Own, file.Bytes));

    /// <summary>Records what a listing has shown, atomically, and forgets backups that are long gone.</summary>
    /// <param name="changes">New origins, which replace those recorded under the same names.</param>
    /// <param name="isGone">Whether the listing would have shown a name, and has not.</param>
    public void Update(IReadOnlyDictionary<ArchivedFile, FileOrigin> changes, Func<string, bool> isGone)
    {
        lock (_gate)
        {
            Load();
            var leftAloneBefore = _leftAloneUpTo.Count;
            var recentFrom = _entries.Count - RecentFiles;

            // A segment that stands for others goes at once, or it would cover those of the store's next history.
            Retain((entry, at) => !isGone(entry.File.Name) || (at >= recentFrom && !entry.StandsForOthers));
            foreach (var (file, origin) in changes)
            {
                _entries[file.Name] = new Entry(file, origin, Length: null);
            }

            // Own segments that are named would be exempt from a newer segment that is left alone.
            FindSegmentsLeftAlone();
            foreach (var (name, entry) in _entries.Where(each => IsGivenUp(each.Value)).ToList())
            {
                _entries[name] = entry with { Origin = FileOrigin.Unproven };
            }

            if (changes.Count > 0 || _leftAloneUpTo.Count != leftAloneBefore || IsNew)
            {
                _isNew = false;
                Rewrite();
            }

            RewriteIfMostlyStale();
        }

        bool IsGivenUp(Entry entry) =>
            entry is { Origin: FileOrigin.Own, File.IsSegment: true }
            && changes.Any(change =>
                change is { Value: not FileOrigin.Own, Key.IsSegment: true }
                && change.Key.Prefix == entry.File.Prefix
                && change.Key.Revision >= entry.File.Revision
            );
    }

    private void Append(Entry entry)
    {
        lock (_gate)
        {
            Load();

            // The node may have given the file up during its upload.
            if (_entries.GetValueOrDefault(entry.File.Name) is { Origin: not FileOrigin.Own })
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
        _dropped += leftOut;
        FindSegmentsLeftAlone();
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
                when Enum.TryParse<FileOrigin>(word, out var origin)
                    && ArchivedFile.Parse(name, history: "", bytes: 0) is { } file:
                Remember(new Entry(file, origin, _entries.GetValueOrDefault(name)?.Length));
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
        // Drop first, so that an entry that is being read is still there for the line with its length.
        if (_added >= RecentFiles)
        {
            _added = 0;
            var old = _entries
                .Values.Where(each => each.File.IsSegment && each.Length != Unconfirmed)
                .GroupBy(each => (each.File.Prefix, each.Origin), each => each.File)
                .SelectMany(files => files.OrderDescending(ArchivedFile.Order).Skip(RecentFiles))
                .ToHashSet(ReferenceEqualityComparer.Instance);
            Retain((each, _) => !old.Contains(each.File));
        }

        var before = _entries.Count;
        _entries[entry.File.Name] = entry;
        _added += _entries.Count - before;
    }

    private void Retain(Func<Entry, int, bool> stays)
    {
        var before = _entries.Count;
        _entries = new(_entries.Where((each, at) => stays(each.Value, at)));
        _dropped += before - _entries.Count;
    }

    private void FindSegmentsLeftAlone() =>
        _leftAloneUpTo = _entries
            .Values.Where(entry => entry.StandsForOthers)
            .GroupBy(entry => entry.File.Prefix)
            .ToDictionary(node => node.Key, node => node.Max(entry => entry.File.Revision));

    private void RewriteIfMostlyStale()
    {
        if (_dropped > Math.Max(RecentFiles, _entries.Count))
        {
            Rewrite();
        }
    }

    private void Rewrite()
    {
        var lines = _entries.Values.Select(entry => entry.Lines).Prepend(_isNew ? NewWord : "");
        SmallFile.Replace(LocalDisk.Instance, _path, Encoding.UTF8.GetBytes(string.Concat(lines)));
        _dropped = 0;
    }

    /// <summary>What is known of one file. One that the node has adopted has no length.</summary>
    private sealed record Entry(ArchivedFile File, FileOrigin Origin, long? Length)
    {
        public bool StandsForOthers => File.IsSegment && Origin != FileOrigin.Own;

        /// <summary>The line break comes first, so a line that a crash has cut short does not spoil the next.</summary>
        public string Lines =>
            $"\n{Origin} {File.Name}"
            + (
                Length is null
                    ? ""
                    : string.Create(CultureInfo.InvariantCulture, $"\n{LengthWord} {Length} {File.Name}")
            );
    }
}
