using System.Text;
using System.Text.Json;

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
    // The stored numbers of the phases.
    private const int Stopping = 1,
        Standby = 3,
        Ready = 5,
        Returned = 6,
        Ended = 7;

    private readonly SortedDictionary<string, (int Phase, bool IsOwn)> _running = new(StringComparer.Ordinal);
    private readonly HashSet<(string From, ulong Base, string Prefix)> _taken = [];

    /// <param name="row">Empty for none.</param>
    public FailoverRoles(ReadOnlySpan<byte> row, string? self)
    {
        if (row.IsEmpty)
        {
            return;
        }

        var reader = new Utf8JsonReader(row);
        var root = JsonElement.ParseValue(ref reader);
        foreach (var one in root.GetProperty("all").EnumerateArray())
        {
            var (site, to, phase) = (Text(one, "site"), Text(one, "to"), one.GetProperty("phase").GetInt32());
            if (phase != Ended && (site == self || to == self))
            {
                _running.TryAdd(site == self ? to : site, (phase, site == self));
            }
        }

        foreach (var home in root.GetProperty("taken").EnumerateArray())
        {
            _taken.Add((Text(home, "from"), SiteNames.ParseOrigin(Text(home, "base")), Text(home, "prefix")));
        }

        static string Text(JsonElement of, string name) => of.GetProperty(name).GetString()!;
    }

    /// <summary>The sites with which a failover has begun and not ended, in the order of their names.</summary>
    public IEnumerable<string> Partners => _running.Keys;

    /// <summary>
    /// The site that has taken over, as long as it will fetch this site's changes before it hands back.
    /// </summary>
    public string? Successor => _running.FirstOrDefault(static one => one.Value is (>= Stopping and < Ready, true)).Key;

    public FailoverRole With(string partner) =>
        _running.GetValueOrDefault(partner) switch
        {
            (< Stopping, _) => FailoverRole.None,
            (Returned, true) => FailoverRole.Resuming,
            (_, true) => FailoverRole.Standby,
            (Returned, _) => FailoverRole.Giving,
            (< Standby, _) => FailoverRole.Taking,
            _ => FailoverRole.Active,
        };

    /// <summary>
    /// Whether the partner may have writes or holders of the moving rows that this site does not know.
    /// </summary>
    public bool IsClosed(string partner) => With(partner) is not (FailoverRole.None or FailoverRole.Active);

    /// <summary>Whether a guard covers rows that move between this site and its partner.</summary>
    public bool Moves(string partner, SharedTables shared, Guard guard) =>
        shared.Find(guard.Table) is { } table
        && Moves(partner, table, Encoding.UTF8.GetBytes(guard.Prefix), isPrefix: true);

    /// <summary>All rows of a standby move. At the other site, those stay whose home is not the standby.</summary>
    public bool Moves(string partner, SharedTable table, byte[] key, bool isPrefix) =>
        table.Sites.Contains(partner)
        && (
            table.Homes is null
            || With(partner) is FailoverRole.Standby or FailoverRole.Resuming
            || table
                .Homes.Of(key, isPrefix)
                .Any(home => home.Site == partner || _taken.Contains((partner, table.BaseOrigin, home.Prefix)))
        );
}
