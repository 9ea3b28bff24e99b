using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Earlier;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// The state machine's cache of which tables are shared with other sites, and of this site's name and origin (its id in
/// stamps). <c>EntryApplication</c> fills it from the system tables, and reports each later change of their rows.
/// </summary>
internal sealed class SharedTables
{
    private readonly Dictionary<string, SharedTable> _tables = new(StringComparer.Ordinal);
    private string? _name;
    private FailoverRow _failovers = FailoverRow.None;
    private FailoverRoles? _roles;

    /// <summary>The counts of conflicts and lost versions in all shared tables.</summary>
    public ConflictCounts Conflicts { get; } = new();

    public bool Any => _tables.Count > 0;

    /// <summary>The sites of all shared tables, in the order of their names.</summary>
    public IEnumerable<string> Sites =>
        _tables.Values.SelectMany(static table => table.Sites).Distinct().Order(StringComparer.Ordinal);

    /// <summary>The name of this cluster's site; null before it has one.</summary>
    public string? LocalSiteName => _name;

    /// <summary>The site that this one has failed over to; null unless this one is a standby.</summary>
    public string? StandbyOf => _failovers.StandbyOf;

    public FailoverRoles Roles => _roles ??= new(_failovers, _name);

    /// <summary>This site's state for each site with which it has switched roles.</summary>
    public Dictionary<string, Handover> Handovers { get; } = new(StringComparer.Ordinal);

    public SiteRules Rules { get; private set; }

    public FailoverWindow Failovers { get; private set; } = new(FailoverRow.None);

    /// <summary>
    /// The writer id of this site's writes; 0 before it has one. It is usually the site's id. After a restart of all
    /// nodes, the site may have lost writes. So it uses a temporary id (a spare origin) until it has caught up.
    /// </summary>
    public ulong Origin { get; private set; }

    /// <summary>
    /// Whether <see cref="Origin"/> is a spare origin. If so, <c>OriginLimit</c> rejects a write that would add it to a
    /// row's full version vector, and the writer must wait until the site has returned to its usual origin.
    /// </summary>
    public bool UsesSpareOrigin { get; private set; }

    /// <summary>Whether any table has homes. Safe to read from any thread.</summary>
    public bool HasHomes { get; private set; }

    /// <summary>A table; null when it is not shared.</summary>
    public SharedTable? Find(string table) => _tables.GetValueOrDefault(table);

    /// <inheritdoc cref="Find(string)"/>
    public SharedTable? Find(ReadOnlySpan<byte> table)
    {
        Span<char> name = stackalloc char[FieldLimits.MaximumTableLength];
        return
            Encoding.UTF8.TryGetChars(table, name, out var length)
            && _tables.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(name[..length], out var found)
            ? found
            : null;
    }

    public bool Has(ReadOnlySpan<byte> table) => Any && Find(table) is not null;

    /// <summary>The origin in the stamps of this cluster's writes of a table.</summary>
    /// <remarks>
    /// A stamp replaces all earlier writes of the row with the same origin. But a site discards its records when it
    /// stops sharing a table, so after sharing it again, it no longer knows those writes. So each sharing writes under
    /// a different origin: the lower half of the site's origin is XORed with that of the sharing's base origin, which
    /// is random. The upper half stays, because it identifies the site's name. Version 1 of the merge rules uses the
    /// plain origin, so that old log entries keep their effect.
    /// </remarks>
    public ulong OriginIn(SharedTable table) =>
        Rules.HasOriginPerSharing ? SiteNames.OriginInSharing(Origin, table.BaseOrigin) : Origin;

    /// <summary>The site that writes a table in place of this one; null for none.</summary>
    public string? ActiveSiteOf(SharedTable table) =>
        StandbyOf is not { } active ? null
        : table.Sites.Contains(active) ? active
        : FindEarlierActiveSite(table);

    private string? FindEarlierActiveSite(SharedTable table) =>
        _failovers.Replaced.Find(one => one.Site == _name && table.Sites.Contains(one.To)).To;

    /// <summary>Why this site may not write a row that has a home; null if it may.</summary>
    public string? RejectUnlessHome(SharedTable table, ReadOnlySpan<byte> key) =>
        table.Homes?.SiteOf(key) switch
        {
            { } site when site != _name =>
                $"row '{Encoding.UTF8.GetString(key)}' of {table.Name} is written at the site {site} alone; nothing "
                    + $"changed",
            // This site is the home, but may still lack earlier writes of the row from other sites.
            not null when table.IsCatchingUp =>
                $"this site writes the rows of {table.Name} once it has heard all other sites; nothing changed",
            _ => null,
        };

    /// <summary>Updates the cache for a table definition that was written or removed.</summary>
    /// <param name="definition">The definition; empty for none.</param>
    public void OnTableChanged(ReadOnlySpan<byte> table, ReadOnlySpan<byte> definition)
    {
        var name = Encoding.UTF8.GetString(table);
        _ = _tables.Remove(name);
        if (SharedTable.Read(name, definition) is { } shared)
        {
            _tables.Add(name, shared);
        }

        HasHomes = _tables.Values.Any(static one => one.Homes is not null);
    }

    /// <summary>Updates the cache for a row of <see cref="SystemTables.Sites"/> that was written or removed.</summary>
    public void OnSiteChanged(ReadOnlySpan<byte> key, ReadOnlySpan<byte> row)
    {
        if (key.StartsWith(Handover.StatePrefix))
        {
            Handovers[Encoding.UTF8.GetString(key[Handover.StatePrefix.Length..])] = Handover.Read(row);
        }

        if (key.SequenceEqual(SharedRows.FailoversKey))
        {
            (_failovers, _roles) = (new FailoverRow(row), null);
            Failovers = new FailoverWindow(_failovers);
        }

        // Of the sites' rows, only this site's own is cached.
        if (!key.SequenceEqual(SharedRows.LocalSiteKey))
        {
            return;
        }

        Origin = 0;
        UsesSpareOrigin = false;
        _name = null;
        _roles = null;
        Rules = default;
        if (row.IsEmpty)
        {
            return;
        }

        var reader = new Utf8JsonReader(row);
        using var json = JsonDocument.ParseValue(ref reader);
        var site = json.RootElement;
        _name = site.GetProperty("name").GetString();
        Rules = SiteRules.Of(site);

        // The member "origin" is there only while the site does not write under its id.
        var hasOtherOrigin = site.TryGetProperty("origin", out var other);
        var origin = (hasOtherOrigin ? other : site.GetProperty("id")).GetString()!;
        Origin = SiteNames.ParseOrigin(origin);

        // A site that can't safely go back to its former origin keeps the spare one for good, as its "usualOrigin".
        // That is no longer spare, or OriginLimit would reject writes forever.
        var isUsual = site.TryGetProperty("usualOrigin", out var usual) && usual.ValueEquals(origin);
        UsesSpareOrigin = hasOtherOrigin && !(Rules.FoldsOrigins && isUsual);
    }
}
