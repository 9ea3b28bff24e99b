namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// The ranges of revisions that incremental backup files cover, from which follows how far a restore can get. A span
/// (100, 150) has the revisions 101 to 150. Spans that touch or overlap are merged, so a million consecutive files need
/// only one.
/// </summary>
internal sealed class RevisionSpans
{
    /// <summary>How many new spans are collected at least, before they are sorted and merged.</summary>
    private const int MinUnmerged = 1024;

    private readonly List<(long Since, long Revision)> _spans = [];

    // The first _merged spans are sorted and disjoint. The later ones were added since, in any order.
    private int _merged;

    /// <summary>Creates the spans of some files. Full backups are ignored.</summary>
    public RevisionSpans(IEnumerable<ArchivedFile> files)
    {
        foreach (var file in files)
        {
            Add(file);
        }
    }

    public void Add(ArchivedFile file)
    {
        if (file.Since is { } since)
        {
            _spans.Add((since, file.Revision));
        }

        if (_spans.Count > _merged + Math.Max(MinUnmerged, _merged / 4))
        {
            Merge();
        }
    }

    public void Add(RevisionSpans other) => _spans.AddRange(other._spans);

    /// <summary>The newest revision to which the files can bring a store that is at a revision.</summary>
    /// <remarks>If no span has the revision, the search gives 0, so the result is the revision itself.</remarks>
    public long ReachFrom(long revision)
    {
        if (_merged < _spans.Count)
        {
            Merge();
        }

        return Math.Max(revision, _spans.Find(span => span.Since <= revision && revision <= span.Revision).Revision);
    }

    private void Merge()
    {
        _spans.Sort();
        _merged = 0;
        for (var at = 0; at < _spans.Count; at++)
        {
            var (since, revision) = _spans[at];
            if (_merged > 0 && _spans[_merged - 1] is var previous && since <= previous.Revision)
            {
                _spans[_merged - 1] = (previous.Since, Math.Max(previous.Revision, revision));
            }
            else
            {
                _spans[_merged++] = (since, revision);
            }
        }

        _spans.RemoveRange(_merged, _spans.Count - _merged);
    }
}
