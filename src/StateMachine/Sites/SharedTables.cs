using System.Globalization;
using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine.Sites;

/// <summary>Which tables are shared with other clusters, as their definitions say, and by which id these know this one: rows of system tables.</summary>
internal sealed class SharedTables
{
    private readonly Dictionary<string, SharedTable> _tables = new(StringComparer.Ordinal);
    private string? _name;

    /// <summary>How many conflicts their rows have.</summary>
    public ConflictCounts Conflicts { get; } = new();

    /// <summary>Whether any table is shared.</summary>
    public bool Any => _tables.Count > 0;

    /// <summary>The name of this cluster's site; null before it has one.</summary>
    public string? Name => _name;

    /// <summary>The id of this cluster, or the spare origin that stands for it; 0 before it has one.</summary>
    public ulong Origin { get; private set; }

    /// <summary>
    /// Whether expiry belongs to versions, and lost versions note their winners. An entry of format
    /// <see cref="EntryFormats.OfSharedExpiry"/> turns that on, so older entries keep their effect.
    /// </summary>
    public bool HasSecondRules { get; private set; }

    /// <summary>
    /// Whether versions name clients' leases, and rows list their <see cref="ExpiredWrites"/>. An entry of
    /// format <see cref="EntryFormats.OfHeldVersions"/> turns that on.
    /// </summary>
    public bool HasThirdRules { get; private set; }

    /// <summary>Whether any table is written at one site alone. Safe from any thread.</summary>
    public bool HasHomes { get; private set; }

    /// <summary>A table; null when it is not shared.</summary>
    public SharedTable? Find(string table) => _tables.GetValueOrDefault(table);

    /// <inheritdoc cref="Find(string)"/>
    public SharedTable? Find(ReadOnlySpan<byte> table)
    {
        Span<char> name = stackalloc char[FieldLimits.MaximumTableLength];
        return Encoding.UTF8.TryGetChars(table, name, out var length) && _tables.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(name[..length], out var found)
            ? found
            : null;
    }

    /// <summary>Whether a table is shared.</summary>
    public bool Has(ReadOnlySpan<byte> table) => Any && Find(table) is not null;

    /// <summary>The origin in the stamps of this cluster's writes of a table.</summary>
    /// <remarks>
    /// A stamp claims all earlier writes of the row with its origin, and a site forgets those when it stops sharing.
    /// So each sharing has another origin. The upper half stays, since it stands for the site's name.
    /// </remarks>
    public ulong OriginIn(SharedTable table) => HasSecondRules ? Origin ^ (uint)table.BaseOrigin : Origin;

    /// <summary>Says why this cluster may not write a row that has a home; null when it may.</summary>
    public string? RefuseElsewhere(SharedTable table, ReadOnlySpan<byte> key) => table.Homes?.SiteOf(key) switch
    {
        { } site when site != _name =>
            $"row '{Encoding.UTF8.GetString(key)}' of {table.Name} is written at the site {site} alone; nothing "
            + $"changed",
        not null when table.IsHeld =>
            $"this site writes the rows of {table.Name} once it has heard all other sites; nothing changed",
        _ => null,
    };

    /// <summary>A table's definition was written, or removed.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="definition">The definition; empty for none.</param>
    public void FollowTable(ReadOnlySpan<byte> table, ReadOnlySpan<byte> definition)
    {
        var name = Encoding.UTF8.GetString(table);
        _ = _tables.Remove(name);
        if (SharedTable.Read(name, definition) is { } shared)
        {
            _tables.Add(name, shared);
        }

        HasHomes = _tables.Values.Any(static one => one.Homes is not null);
    }

    /// <summary>A row of <see cref="SystemTables.Sites"/> was written, or removed.</summary>
    public void FollowSite(ReadOnlySpan<byte> key, ReadOnlySpan<byte> row)
    {
        if (!key.SequenceEqual(SharedRows.Own))
        {
            return;
        }

        (Origin, _name, HasSecondRules) = (0, null, false);
        HasThirdRules = false;
        if (!row.IsEmpty)
        {
            var reader = new Utf8JsonReader(row);
            using var json = JsonDocument.ParseValue(ref reader);
            _name = json.RootElement.GetProperty("name").GetString();
            HasSecondRules = json.RootElement.TryGetProperty("rules", out var rules) && rules.GetInt32() >= 2;
            HasThirdRules = HasSecondRules && rules.GetInt32() >= 3;
            var origin = json.RootElement.TryGetProperty("origin", out var spare)
                ? spare
                : json.RootElement.GetProperty("id");
            Origin = ulong.Parse(origin.GetString()!, NumberStyles.AllowHexSpecifier, NumberFormatInfo.InvariantInfo);
        }
    }
}
