using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;

namespace RaftCluster.Node.Features.Sites;

internal sealed class SiteSessions : ISiteSessions
{
    /// <summary>
    /// Nodes of 0.8.0 reject a site's session tokens while its row has a lower format, as it has between
    /// <c>raftctl site name</c> and the first link under their leader.
    /// </summary>
    private const int FirstFormatWithSessions = 4;

    private readonly NodeServices _node;
    private readonly SharedRevision _sharedRevision;
    private readonly SiteWaits _waits;

    // These cache Self and Progress. Both are read again once a site's row or a table's definition has changed, which
    // SiteRevisions.Links tells.
    private volatile Identity? _identity;
    private volatile SiteProgress? _progress;

    public SiteSessions(NodeServices node)
    {
        _node = node;
        _sharedRevision = new SharedRevision(node.Store);
        _waits = new SiteWaits(node, this);
    }

    /// <summary>How far this node has the changes of other sites. Each change gives a new object.</summary>
    public SiteProgress Progress
    {
        get
        {
            if (_progress is not { } progress || progress.Revision < _node.Store.SiteRevisions.Links)
            {
                using var rows = _node.Store.Read();
                _progress = progress = new SiteProgress(rows, _node.Definitions);
            }

            return progress;
        }
    }

    public OwnSite? Self => Current.Self;

    public KnownFailovers Failovers => Current.Failovers;

    private Identity Current
    {
        get
        {
            if (_identity is not { } identity || identity.Revision < _node.Store.SiteRevisions.Links)
            {
                using var rows = _node.Store.Read();
                var self = OwnSite.Read(rows);
                _identity = identity = new(
                    rows.Position.Revision,
                    self?.Format >= FirstFormatWithSessions ? self : null,
                    KnownFailovers.Read(rows)
                );
            }

            return identity;
        }
    }

    public IEnumerable<string> SharedTables => Progress.SharedTables;

    public bool IsShared(string table) => Progress.IsShared(table);

    public bool IsLinked(ulong firstId) => Progress.NameOf(firstId) is not null;

    public bool WasRemoved(ulong firstId) => Progress.WasRemoved(firstId);

    public long LastSharedRevision(long revision) => _sharedRevision.UpTo(revision);

    public bool MustWait(RequestContext request, string table) => _waits.IsNeeded(request, table);

    public ValueTask<Problem?> WaitAsync(RequestContext request, IEnumerable<string> tables) =>
        _waits.WaitAsync(request, tables);

    public ValueTask<Problem?> WaitAsync(RequestContext request, IEnumerable<string> tables, TimeSpan wait) =>
        _waits.WaitAsync(request, tables, wait);

    /// <summary>This site's identity, with the revision at which it was read.</summary>
    private sealed record Identity(long Revision, OwnSite? Self, KnownFailovers Failovers);
}
