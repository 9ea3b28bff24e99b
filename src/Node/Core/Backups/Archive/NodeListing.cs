namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// What a node retains of one listing. It has every full backup and increment. Segments may number a million, so the
/// newest one of each node stands for the others, and the node's own are reduced to the revisions that they cover.
/// </summary>
/// <param name="ownPrefix">The prefix of the node's files.</param>
/// <param name="journal">Knows which files are the node's, and which are complete.</param>
/// <param name="start">Where the listing starts; null if it has all files.</param>
internal sealed class NodeListing(string ownPrefix, BackupJournal journal, ListingStart? start)
{
    private readonly List<ArchivedFile> _backups = [];
    private readonly Dictionary<(string Prefix, string? HistoryId), ArchivedFile> _newestSegments = [];
    private readonly HashSet<string> _journaled = [];

    /// <summary>Whether it has the old files too.</summary>
    public bool IsWhole => start is null;

    /// <summary>How many files were listed.</summary>
    public int Count { get; private set; }

    /// <summary>The node's files of which the store may have only a part. Some servers list such objects.</summary>
    public List<ArchivedFile> Incomplete { get; } = [];

    /// <summary>The revisions of the complete segments with the node's name that are not left alone.</summary>
    public RevisionSpans OwnSegments { get; } = new([]);

    /// <summary>The backups, the newest segments and the incomplete files, from the oldest to the newest.</summary>
    public List<ArchivedFile> Files() => ArchivedFile.InOrder([.. _backups, .. _newestSegments.Values, .. Incomplete]);

    /// <summary>Whether the listing would have shown a file that the journal names, and has not.</summary>
    public bool Lacks(string name) => start?.Skips(name) != true && !_journaled.Contains(name);

    /// <summary>Adds a listed file.</summary>
    public void Add(ArchivedFile file)
    {
        Count++;
        var name = file.Name;
        if (journal.Has(name))
        {
            _journaled.Add(name);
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

        if (file.Prefix == ownPrefix && journal.OriginOf(file) is FileOrigin.Own or null)
        {
            OwnSegments.Add(file);
        }
    }
}
