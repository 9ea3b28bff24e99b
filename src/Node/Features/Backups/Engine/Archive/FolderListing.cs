using System.IO.Enumeration;
using RaftCluster.Node.Features.Backups.Age;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>Lists the backups of a <see cref="FolderStore"/>, each with its history.</summary>
/// <remarks>
/// A history is one epoch of one cluster, and a file's name does not fully identify it. A file in a subfolder has the
/// history that the subfolder is named after. A loose file lies directly in the folder, and only its header names its
/// history.
/// <para>
/// Loose segments (the small files between backups) may number a million, too many to open. So the listing examines
/// only samples, and infers the rest. For example, a node has written backup B1, the segments S1 to S900, and backup
/// B2. S1 to S900 are a run: one node's segments between two of its backups. A run is of one history, because a new
/// cluster begins with a full backup. The samples are B1, B2, S1 and S900, and S2 to S899 get the history of S1. A
/// file's <c>Prefix</c> identifies its node.
/// </para>
/// </remarks>
/// <param name="history">The history to list; null for all.</param>
/// <param name="start">Which files are recent enough; null for all.</param>
/// <param name="identities">The keys for the headers of encrypted loose files; null to ignore such files.</param>
internal sealed class FolderListing(string folder, string? history, ListingStart? start, AgeIdentities? identities)
{
    /// <summary>The history of a file whose header was not read, or could not be.</summary>
    private const string UnknownHistory = "";

    /// <summary>How often the folder is listed at most, if files vanish during the listing.</summary>
    private const int MaxListings = 3;

    private readonly DirectoryInfo _root = new(folder);

    // The times of the loose backups, in order, by their node's prefix.
    private Dictionary<string, List<DateTimeOffset>> _backupTimes = [];

    // The oldest and the newest segment of each run, by the key from RunOf.
    private readonly Dictionary<(string Prefix, int Number), (ArchivedFile First, ArchivedFile Last)> _runs = [];

    /// <summary>Reads the folder while it is enumerated.</summary>
    public IEnumerable<ArchivedFile> Files()
    {
        // A node may remove old files while their headers are read. Without those headers, histories could be confused.
        var (samples, identified) = IdentifyLooseFiles();
        for (var attempt = 1; attempt < MaxListings && identified.Exists(HasVanished); attempt++)
        {
            (samples, identified) = IdentifyLooseFiles();
        }

        // Without this error, a folder of encrypted files would seem to have no backups.
        if (identified.Count == 0 && samples.Find(file => file.IsEncrypted) is { } unread && !FilesInSubfolders().Any())
        {
            throw new BackupException(
                $"{unread.Address} is encrypted and is not in the subdirectory of its cluster incarnation, so its "
                    + "revisions can't be determined without the private key: run verify or restore with that key as "
                    + "--identity",
                ExitCode.Usage
            );
        }

        var loose = identified.Where(file => !file.IsSegment).Concat(LooseSegments(identified));
        foreach (
            var file in FilesInSubfolders().Concat(loose.Where(file => history is null || file.History == history))
        )
        {
            yield return file;
        }

        static bool HasVanished(ArchivedFile file) => file.IsUnreadable && !File.Exists(file.Address);
    }

    /// <summary>Finds the histories of the loose backups, and of the segments that stand for their runs.</summary>
    /// <remarks>
    /// Returns the samples twice: as they were listed, and with their histories. A sample whose header is unreadable
    /// may be in the second list once for each history that fits its name, or not at all.
    /// </remarks>
    private (List<ArchivedFile> Samples, List<ArchivedFile> Identified) IdentifyLooseFiles()
    {
        var samples = LooseFiles(BackupFormat.Suffix).ToList();
        FindRuns(backups: samples);
        samples.AddRange(_runs.Values.SelectMany(run => new[] { run.First, run.Last }).Distinct());

        // 1. Read the histories from the headers, node by node. The names of one node's files share a prefix.
        var identified = samples.GroupBy(file => file.Prefix).SelectMany(WithHistories).ToList();

        // 2. Give each sample with an unreadable header the known histories that fit its name.
        var subfolders = HistoryFolders().Where(each => FilesIn(each, each.Name, extension: "").Any());
        var withHistories = GiveUnreadableFilesHistories(identified, subfolders.Select(each => each.Name));

        // 3. Add the random history ids from the headers, which tell apart clusters with the same history name.
        var withIds = withHistories
            .GroupBy(file => file.History)
            .SelectMany(sameName => HistoryIds.Assign([.. sameName], WithHistoryOfHeader, BuildsOn));
        return (samples, [.. withIds]);
    }

    /// <summary>Divides the loose segments into runs, and remembers the first and the last of each.</summary>
    private void FindRuns(List<ArchivedFile> backups)
    {
        _backupTimes = backups
            .GroupBy(file => file.Prefix, file => file.CreatedAt)
            .ToDictionary(node => node.Key, node => node.Order().ToList());
        _runs.Clear();
        foreach (var segment in LooseFiles(BackupFormat.SegmentSuffix))
        {
            var (first, last) = _runs.GetValueOrDefault(RunOf(segment), (segment, segment));
            _runs[RunOf(segment)] = (
                segment.CreatedAt < first.CreatedAt ? segment : first,
                segment.CreatedAt > last.CreatedAt ? segment : last
            );
        }
    }

    /// <summary>Whether a node's file continues an earlier one, directly or through the others of their run.</summary>
    private bool BuildsOn(ArchivedFile later, ArchivedFile earlier) =>
        later.Since <= earlier.Revision || (later.IsSegment && earlier.IsSegment && RunOf(later) == RunOf(earlier));

    /// <summary>Identifies a segment's run by its node, and by how many of that node's backups precede it.</summary>
    private (string Prefix, int Number) RunOf(ArchivedFile segment)
    {
        // Without a match, BinarySearch returns the complement of the number of earlier times. So -1 means none.
        var found = _backupTimes.GetValueOrDefault(segment.Prefix)?.BinarySearch(segment.CreatedAt) ?? -1;
        return (segment.Prefix, found < 0 ? ~found : found + 1);
    }

    /// <summary>
    /// Lists the loose segments. One that is no sample gets the history of the first segment of its run.
    /// </summary>
    private IEnumerable<ArchivedFile> LooseSegments(List<ArchivedFile> identified)
    {
        var samples = identified.Where(file => file.IsSegment).ToLookup(file => (RunOf(file), file.CreatedAt));
        foreach (var segment in _runs.Count == 0 ? [] : LooseFiles(BackupFormat.SegmentSuffix))
        {
            // A run that has begun during this listing has no sample. It yields nothing until the next listing.
            var run = RunOf(segment);
            var isSample = samples.Contains((run, segment.CreatedAt));
            var sampledAt = isSample ? segment.CreatedAt : _runs.GetValueOrDefault(run).First?.CreatedAt ?? default;
            foreach (var sample in samples[(run, sampledAt)])
            {
                yield return segment with
                {
                    History = sample.History,
                    HistoryId = sample.HistoryId,
                    HistoryTime = isSample ? sample.HistoryTime : null,
                    IsUnreadable = isSample && sample.IsUnreadable,
                };
            }
        }
    }

    /// <summary>
    /// Lists the loose files with an extension. Encrypted ones are left out without keys, because their headers can't
    /// be read. They are also left out if the user has named a history's subfolder, whose name says what they belong
    /// to.
    /// </summary>
    private IEnumerable<ArchivedFile> LooseFiles(string extension)
    {
        var includesEncrypted = identities is not null && !ArchivedFile.IsHistoryName(_root.Name);
        return FilesIn(_root, UnknownHistory, extension).Where(file => !file.IsEncrypted || includesEncrypted);
    }

    /// <summary>The subfolders that name a history. The root is one, if the user has named such a folder.</summary>
    private IEnumerable<DirectoryInfo> HistoryFolders() =>
        (history is null ? _root.EnumerateDirectories() : [new(Path.Combine(folder, history))])
            .Append(_root)
            .Where(each => ArchivedFile.IsHistoryName(each.Name) && (history ?? each.Name) == each.Name && each.Exists);

    /// <summary>
    /// Lists the files whose folder names their history. If that is the root itself, only its encrypted files count,
    /// because <see cref="LooseFiles"/> lists the others.
    /// </summary>
    private IEnumerable<ArchivedFile> FilesInSubfolders() =>
        HistoryFolders()
            .SelectMany(each =>
                FilesIn(each, each.Name, extension: "").Where(file => each != _root || file.IsEncrypted)
            );

    /// <summary>
    /// Lists the backups in one folder whose names contain <paramref name="extension"/>, and are recent enough. It
    /// filters by name first, so that the other files cost no allocation and no system call.
    /// </summary>
    private IEnumerable<ArchivedFile> FilesIn(DirectoryInfo parent, string ofHistory, string extension) =>
        new FileSystemEnumerable<FileInfo>(
            parent.FullName,
            (ref entry) => new FileInfo(entry.ToFullPath()),
            new EnumerationOptions { AttributesToSkip = 0, IgnoreInaccessible = false }
        )
        {
            ShouldIncludePredicate = (ref entry) =>
                entry.FileName.Contains(extension, StringComparison.Ordinal) && !IsSkipped(entry.FileName),
        }
            // Exists reads the length too, so a file that another node removes meanwhile causes no error.
            .Where(file => file.Exists)
            .Select(file => ArchivedFile.Parse(file.FullName, ofHistory, file.Length))
            .OfType<ArchivedFile>();

    private bool IsSkipped(ReadOnlySpan<char> name)
    {
        var isSkipped = start?.Skips(name) == true;
        start?.HasSkipped |= isSkipped;
        return isSkipped;
    }

    /// <summary>
    /// Returns the loose files, with each one of unknown history repeated for every known history that fits its name.
    /// A restore then reports the damage or the missing key, instead of silently ending before that file.
    /// </summary>
    private static IEnumerable<ArchivedFile> GiveUnreadableFilesHistories(
        List<ArchivedFile> looseFiles,
        IEnumerable<string> subfolders
    )
    {
        var histories = subfolders
            .Concat(looseFiles.Select(file => file.History))
            .Where(name => name != UnknownHistory)
            .ToHashSet();
        return looseFiles.SelectMany(file =>
            file.History == UnknownHistory
                ? histories.Where(file.MayBeOf).Select(name => file with { History = name })
                : [file]
        );
    }

    /// <summary>
    /// Finds the histories of one node's loose files. Usually its full backups are all of one history. Then all its
    /// files get that history, even damaged ones, so that a restore reports those. This also saves reading the headers
    /// of the segments, the many small files with the revisions between two backups.
    /// </summary>
    private IEnumerable<ArchivedFile> WithHistories(IEnumerable<ArchivedFile> files)
    {
        var backups = files.Where(file => !file.IsSegment).Select(WithHistoryOfHeader).ToList();
        var segments = files.Where(file => file.IsSegment);
        var histories = backups
            .Where(file => file.IsFull && !file.IsUnreadable)
            .Select(file => file.History)
            .ToHashSet();
        if (histories.Count == 1)
        {
            return backups.Concat(segments).Select(file => file with { History = histories.First() });
        }

        return backups.Concat(segments.Select(WithHistoryOfHeader));
    }

    /// <summary>Fills in what a file's header says of its history, or marks the file as unreadable.</summary>
    private ArchivedFile WithHistoryOfHeader(ArchivedFile file)
    {
        try
        {
            using var reader = BackupInput.Of(file.Address, identities).Open();
            return file with
            {
                History = BackupOwner.Of(reader.Header).History,
                HistoryId = HistoryIds.Of(reader.Header),
                HistoryTime = reader.Header.Time,
                // A node lists without keys. It removes files, so it accepts only the id and its journal as proof.
                FirstWriteTime = identities is null ? 0 : reader.Header.FirstWriteTime,
            };
        }
        catch (Exception unreadable)
            when (unreadable is BackupException or FileNotFoundException or UnauthorizedAccessException)
        {
            return file with { IsUnreadable = true };
        }
    }
}
