using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Earlier;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// The part of a shared table's definition that the state machine needs to apply entries.
/// <para>
/// It also keeps <see cref="Forgotten"/>: one version vector for the whole table, which remembers the writes whose
/// metadata was removed to save space. A vector has the last write of each origin (writer id). Two things are removed:
/// tombstones that all sites have, and, from rows' vectors, the origins that a site no longer uses (ended origins).
/// Without this vector, an old write that a restored site sends again would look new, and bring a deleted row back.
/// </para>
/// </summary>
internal sealed class SharedTable(string name)
{
    /// <summary>
    /// The vector of forgotten tombstones keeps this many of the newest origins. Only a site that goes back to before
    /// all of them could send a write of an earlier one.
    /// </summary>
    private const int MaxForgottenOrigins = 10_000;

    private VersionVector? _forgotten;

    /// <summary>Caches <see cref="_forgotten"/> without its ended origins; null until it is needed.</summary>
    private VersionVector? _forgottenNotEnded;

    public string Name => name;

    public ConflictRule Rule { get; private init; }

    /// <summary>The merge rules of the columns that have one; null unless the table merges by columns.</summary>
    public IReadOnlyDictionary<string, ColumnRule>? Columns { get; private init; }

    /// <summary>Whether its rows are merged rows: concurrent writes are combined column by column.</summary>
    public bool MergesByColumns => Columns is not null;

    /// <summary>
    /// If the table merges by columns: every column, with its merge rule and its value in the rows that were written
    /// before the column was added.
    /// </summary>
    public IReadOnlyDictionary<string, ColumnForm> Forms { get; private init; } =
        ImmutableDictionary<string, ColumnForm>.Empty;

    public ImmutableArray<string> Sites { get; private init; } = [];

    /// <summary>Which one site (the home) may write each row; null if all sites may write.</summary>
    public RowHomes? Homes { get; private init; }

    /// <summary>Whether this site must catch up with the others before it writes the rows whose home it is.</summary>
    public bool IsCatchingUp { get; private init; }

    /// <summary>
    /// The id that this site drew when it started to share the table; 0 if the definition has none. It counts as the
    /// writer of the rows that the table had then.
    /// </summary>
    public ulong BaseOrigin { get; private init; }

    /// <summary>
    /// See <see cref="MergedEdit.KeepsOverLongNumbers"/>. Only a definition with recorded changes does that, because
    /// the entries from before such definitions must keep their effect.
    /// </summary>
    public bool KeepsOverLongNumbers { get; private init; }

    /// <summary>Reads a stored definition; null when it is empty, or of a table that is not shared.</summary>
    public static SharedTable? Read(string name, ReadOnlySpan<byte> definition)
    {
        if (definition.IsEmpty)
        {
            return null;
        }

        var reader = new Utf8JsonReader(definition);
        using var json = JsonDocument.ParseValue(ref reader);
        var root = json.RootElement;
        if (root.ValueKind != JsonValueKind.Object || !root.TryGetProperty("sites", out _))
        {
            return null;
        }

        // A definition without a rule gets the default, "newest".
        _ = ConflictRules.TryParse(
            root.TryGetProperty("conflicts", out var specified) ? specified.GetString() : null,
            out var rule
        );
        var columns = rule == ConflictRule.Merge ? ColumnRulesIn(root) : null;
        var hasSharing = root.TryGetProperty("sharing", out var sharing);
        return new SharedTable(name)
        {
            Rule = rule,
            Columns = columns,
            Forms = columns is null ? ImmutableDictionary<string, ColumnForm>.Empty : FormsIn(root, columns),
            Sites = [.. root.GetProperty("sites").EnumerateArray().Select(static site => site.GetString()!)],
            Homes = RowHomes.Read(root),
            IsCatchingUp = hasSharing && sharing.TryGetProperty("held", out _),
            KeepsOverLongNumbers = hasSharing && sharing.TryGetProperty("changes", out _),
            BaseOrigin = hasSharing ? SiteNames.ParseOrigin(sharing.GetProperty("base").GetString()!) : 0,
        };
    }

    /// <summary>
    /// The version vector of the table's forgotten tombstones. Once all sites have a tombstone, it is removed, and its
    /// vector is added to this one. If a version arrives for a row without a record and this vector covers it, that
    /// version was deleted. The vector also takes the <see cref="EndedOrigins"/> of rows. It is stored like a row's
    /// record, under the empty row key.
    /// </summary>
    public VersionVector Forgotten(Overlay rows) =>
        _forgotten ??= ReplicaRecord
            .Read(rows.Find(SystemTables.Versions, SharedRows.RecordKeyOf(name, []))?.Value ?? default)
            .Seen;

    /// <summary>
    /// The vector with which a new row starts. Its key may have had a tombstone that is forgotten by now, and the write
    /// must replace all that such a delete replaced. Ended origins are left out if all sites accept such rows.
    /// </summary>
    public VersionVector SeenByNewRow(Overlay rows, SharedTables shared)
    {
        var forgotten = Forgotten(rows);
        if (!shared.Rules.FoldsOrigins || forgotten.Origins.IsEmpty)
        {
            return forgotten;
        }

        var seen = WithoutEndedOrigins(forgotten, Stamp.At(Math.Max(1, rows.Time), shared.OriginIn(this)));
        var isShorter = seen.Origins.Length < forgotten.Origins.Length;
        return isShorter && DoOthersAccept(rows, shared, static site => site.ReadsFoldedRows) ? seen : forgotten;
    }

    /// <summary>Whether it merges by columns, and this site has forgotten a tombstone of it.</summary>
    public bool MayHaveForgottenMergedRows(Overlay rows, SharedTables shared) =>
        MergesByColumns && shared.Rules.ErasesLate && !Forgotten(rows).Origins.IsEmpty;

    /// <summary>The table's vector without the origins that have ended, or that a new write ends.</summary>
    /// <remarks>
    /// For example, {A1: 3, A2: 5, B: 4} loses A1, because site A has gone on to the origin A2. If the new write is by
    /// A3, it loses A2 too. The write's time must be at least 1, because a vector reads 0 as no write.
    /// </remarks>
    private VersionVector WithoutEndedOrigins(VersionVector forgotten, Stamp newWrite)
    {
        _forgottenNotEnded ??= Without(forgotten, EndedOrigins.SupersededIn(forgotten));
        return Without(_forgottenNotEnded, EndedOrigins.SupersededIn(_forgottenNotEnded.With(newWrite)));

        static VersionVector Without(VersionVector all, VersionVector ended) =>
            ended.Origins.IsEmpty ? all : all.Where(write => !ended.Has(write));
    }

    /// <summary>Whether all other sites of the table have a rule, by what they have reported.</summary>
    public bool DoOthersAccept(Overlay rows, SharedTables shared, Func<SiteRules, bool> rule) =>
        Sites.All(site => site == shared.LocalSiteName || rule(RulesOf(rows, site)));

    /// <summary>Adds writes to <see cref="Forgotten"/>, and stores that.</summary>
    /// <remarks>The cache is not rolled back, so the transaction must be one that can't fail any more.</remarks>
    public void Forget(Overlay rows, SharedTables shared, VersionVector seen)
    {
        if (shared.Rules.FoldsOrigins && Forgotten(rows).Covers(seen))
        {
            return;
        }

        _forgotten = Forgotten(rows).With(seen);
        _forgottenNotEnded = null;
        if (shared.Rules.FoldsOrigins && _forgotten.Origins.Length > MaxForgottenOrigins)
        {
            var latestFirst = _forgotten.Origins.OrderByDescending(static entry => entry.Number);
            _forgotten = VersionVector.Of(latestFirst.Take(MaxForgottenOrigins));
        }

        rows.Put(
            SystemTables.Versions,
            SharedRows.RecordKeyOf(name, []),
            contentType: null,
            ReplicaRecord.Encode(RowVersions.Of(_forgotten, versions: []))
        );
    }

    private static SiteRules RulesOf(Overlay rows, string site)
    {
        if (rows.Find(SystemTables.Sites, Encoding.UTF8.GetBytes(site)) is not { } row)
        {
            return default;
        }

        using var json = JsonDocument.Parse(row.Value);
        return SiteRules.Of(json.RootElement);
    }

    private static Dictionary<string, ColumnForm> FormsIn(JsonElement definition, Dictionary<string, ColumnRule> rules)
    {
        var forms = new Dictionary<string, ColumnForm>(StringComparer.Ordinal);
        foreach (
            var column in definition.TryGetProperty("columns", out var columns) ? columns.EnumerateArray() : default
        )
        {
            var name = column.GetProperty("name").GetString()!;
            // What rows from before the column was added show in it; empty for null.
            var earlier = column.TryGetProperty("earlier", out var earlierValue)
                ? Encoding.UTF8.GetBytes(earlierValue.GetRawText())
                : [];
            forms[name] = new ColumnForm(rules.GetValueOrDefault(name), earlier);
        }

        return forms;
    }

    private static Dictionary<string, ColumnRule> ColumnRulesIn(JsonElement definition)
    {
        var rules = new Dictionary<string, ColumnRule>(StringComparer.Ordinal);
        foreach (
            var column in definition.TryGetProperty("columns", out var columns) ? columns.EnumerateArray() : default
        )
        {
            if (column.TryGetProperty("merge", out var merge) && ColumnRules.TryParse(merge.GetString(), out var rule))
            {
#if CHAOS
                rule = rule == ColumnRule.Sum && Mutant.Is(SiteMutants.SumAsValue) ? ColumnRule.Newest : rule;
#endif
                rules[column.GetProperty("name").GetString()!] = rule;
            }
        }

        return rules;
    }
}
