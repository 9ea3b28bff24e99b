namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// The result of listing a node's backup folder or bucket, in bounded memory. It has every full backup and increment.
/// Segments, the small files between those, may number a million. So it keeps only the newest segment of each node, and
/// the ranges of revisions that this node's segments cover.
/// </summary>
/// <param name="ownPrefix">The start of the names of this node's files. Each node has its own.</param>
/// <param name="journal">Knows which files are the node's, and which are complete.</param>
/// <param name="start">Where the listing starts; null if it has all files.</param>
internal sealed class NodeListing(string ownPrefix, BackupJournal journal, ListingStart? start)
{
    private readonly List<ArchivedFile> _backups = [];
    private readonly Dictionary<(string Prefix, string? HistoryId), ArchivedFile> _newestSegments = [];

    // The listed files that the journal names too.
    private readonly HashSet<string> _listedFromJournal = [];

    /// <summary>Whether all files were listed, and not only the recent ones.</summary>
    public bool IsWhole => start is null;

    public int Count { get; private set; }

    /// <summary>The node's files of which the store may have only a part. Some servers list such objects.</summary>
    public List<ArchivedFile> Incomplete { get; } = [];

    /// <summary>
    /// The revisions of this node's complete segments, except those that the journal suspects of being from another
    /// history.
    /// </summary>
    public RevisionSpans OwnSegments { get; } = new([]);

    /// <summary>The backups, the newest segments and the incomplete files, from the oldest to the newest.</summary>
    public List<ArchivedFile> Files() => ArchivedFile.InOrder([.. _backups, .. _newestSegments.Values, .. Incomplete]);

    /// <summary>Whether a file that the journal names is gone: it is recent enough to be listed, but was not.</summary>
    public bool Lacks(string name) => start?.Skips(name) != true && !_listedFromJournal.Contains(name);

    public void Add(ArchivedFile file)
    {
        Count++;
        var name = file.Name;
        if (journal.Has(name))
        {
            _listedFromJournal.Add(name);
            if (journal.IsIncomplete(file))
            {
                Incomplete.Add(file);
                return;
            }
        }

        if (!file.IsSegment)
        {
            _backups.Add(file);
            return;
        }

        var node = (file.Prefix, file.HistoryId);
        if (ArchivedFile.Order.Compare(file, _newestSegments.GetValueOrDefault(node, file)) >= 0)
        {
            _newestSegments[node] = file;
        }

        if (file.Prefix == ownPrefix && journal.VerdictOf(file) is FileVerdict.Own or null)
        {
            OwnSegments.Add(file);
        }
    }
}
