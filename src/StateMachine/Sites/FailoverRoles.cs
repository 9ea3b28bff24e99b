using System.Text;
using static RaftCluster.StateMachine.Sites.FailoverPhase;

namespace RaftCluster.StateMachine.Sites;

/// <summary>This site's part in a failover with another site, its partner.</summary>
internal enum FailoverRole
{
    None,

    /// <summary>The partner's rows are moving here.</summary>
    Taking,

    /// <summary>This site writes them.</summary>
    Active,

    /// <summary>They are moving back.</summary>
    Giving,

    /// <summary>The partner writes this site's rows, or soon will.</summary>
    Standby,

    /// <summary>They are moving back here.</summary>
    Resuming,
}

/// <summary>The row <c>$failovers</c>, as far as locks and expiries depend on it.</summary>
internal sealed class FailoverRoles
{
    // By partner. IsFrom means that the failover is from this site to the partner, and not the other way.
    private readonly SortedDictionary<string, (FailoverPhase Phase, bool IsFrom)> _running = new(
        StringComparer.Ordinal
    );
    private readonly FailoverRow _row;

    public FailoverRoles(FailoverRow row, string? self)
    {
        _row = row;
        ForcedOut =
        [
            .. row
                .All.Where(one => one.To == self && one.IsForced && one.Phase is >= Stopping and <= Standby)
                .Select(static one => one.Site),
        ];
        foreach (var (site, to, _, phase, _) in row.All)
        {
            if (phase != Ended && (site == self || to == self))
            {
                _running.TryAdd(site == self ? to : site, (phase, IsFrom: site == self));
            }
        }
    }

    /// <summary>The sites with which a failover has begun and not ended, in the order of their names.</summary>
    public IEnumerable<string> Partners => _running.Keys;

    /// <summary>The partners that this site has taken over by force, until their failback begins.</summary>
    public IReadOnlyList<string> ForcedOut { get; }

    /// <summary>
    /// The site that has taken over, as long as it will fetch this site's changes before it hands back.
    /// </summary>
    public string? Successor =>
        _running
            .FirstOrDefault(static one => one.Value is (Stopping or Stopped or Standby or Returning, IsFrom: true))
            .Key;

    /// <summary>This site's role towards a partner. Both sites share the phase, but have different roles.</summary>
    public FailoverRole With(string partner) =>
        _running.GetValueOrDefault(partner) switch
        {
            // This is also the default, for a site that is no partner.
            (Preparing, _) => FailoverRole.None,
            (Returned, IsFrom: true) => FailoverRole.Resuming,
            (_, IsFrom: true) => FailoverRole.Standby,
            (Stopping or Stopped, IsFrom: false) => FailoverRole.Taking,
            (Returned, IsFrom: false) => FailoverRole.Giving,
            // The phases Standby, Returning and Ready, in which the partner is the standby.
            (_, IsFrom: false) => FailoverRole.Active,
        };

    /// <summary>
    /// Whether the moving rows are closed to locks and fenced writes here, because the partner may have writes or lock
    /// holders that this site does not know.
    /// </summary>
    public bool IsClosed(string partner) => With(partner) is not (FailoverRole.None or FailoverRole.Active);

    /// <summary>Whether a guard covers rows that move between this site and its partner.</summary>
    public bool Moves(string partner, SharedTables shared, Guard guard) =>
        shared.Find(guard.Table) is { } table
        && Moves(partner, table, Encoding.UTF8.GetBytes(guard.Prefix), isPrefix: true);

    /// <summary>
    /// Whether a key or prefix has rows that move. At the standby, and in a table without homes, all shared rows do.
    /// Otherwise only those do whose home is the standby, or was taken from it.
    /// </summary>
    public bool Moves(string partner, SharedTable table, byte[] key, bool isPrefix) =>
        table.Sites.Contains(partner)
        && (
            table.Homes is null
            || With(partner) is FailoverRole.Standby or FailoverRole.Resuming
            || table
                .Homes.Of(key, isPrefix)
                .Any(home => home.Site == partner || _row.Taken.Contains((partner, table.BaseOrigin, home.Prefix)))
        );
}
