namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>The revisions that increments and segments cover. Spans that touch or overlap are merged.</summary>
internal sealed class RevisionSpans
{
    private readonly List<(long Since, long Revision)> _spans = [];

    /// <summary>Creates the spans of some files. Full backups are ignored.</summary>
    public RevisionSpans(IEnumerable<ArchivedFile> files)
    {
        // In this order, the list never has more entries than there are gaps.
        foreach (var file in files.OrderBy(file => file.Since))
        {
            Add(file);
        }
    }

    /// <summary>Adds a file's revisions.</summary>
    public void Add(ArchivedFile file)
    {
        if (file.Since is { } since)
        {
            Add(since, file.Revision);
        }
    }

    /// <summary>Adds all revisions of other spans.</summary>
    public void Add(RevisionSpans other) => other._spans.ForEach(span => Add(span.Since, span.Revision));

    /// <summary>The newest revision to which the files can bring a store that is at a revision.</summary>
    /// <remarks>If no span has the revision, the search gives 0, so the result is the revision itself.</remarks>
    public long ReachFrom(long revision) =>
        Math.Max(revision, _spans.Find(span => span.Since <= revision && revision <= span.Revision).Revision);

    private void Add(long since, long revision)
    {
        var touching = _spans.FindAll(span => span.Since <= revision && since <= span.Revision);
        _spans.RemoveAll(touching.Contains);
        touching.Add((since, revision));
        _spans.Add((touching.Min(span => span.Since), touching.Max(span => span.Revision)));
    }
}
