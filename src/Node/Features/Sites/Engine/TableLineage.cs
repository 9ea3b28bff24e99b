using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Tells whether the tables of one name at two sites are the same table. The name alone does not: a site that was away
/// or restored can still have a table that the others have dropped and recreated. Each sharing (a period in which one
/// site shares a table) has an id, its base origin. A lineage lists the sharings whose rows the table has merged, and
/// two tables are the same if their lineages have a sharing in common. The lineage's row in <c>$lineages</c> stays when
/// the table is dropped. Sites send their lineages with their table definitions, and <see cref="LineageTracker"/>
/// compares them before a table is copied.
/// </summary>
/// <remarks>
/// Example: site A shares <c>orders</c> under the base origin A1, and B copies it under B1. Both now have A1 and B1 in
/// <c>Merged</c>. Then A drops the table, and shares a new <c>orders</c> under A2. Its lineage has the <c>Base</c> A2,
/// nothing in <c>Merged</c>, and A1 and B1 in <c>FormerSharings</c>. If B still offers the old table, A finds B1 in
/// <c>FormerSharings</c>, and keeps the two tables apart.
/// </remarks>
/// <param name="Base">The base origin of the site's own sharing, which this lineage describes.</param>
/// <param name="Edition">
/// The last edition of that sharing's definition. The edition counts the definition's changes.
/// </param>
/// <param name="Merged">
/// The base origins of all sharings whose rows may be in the table; empty until it first merges with one.
/// </param>
/// <param name="FormerSharings">
/// The sharings of the tables of this name that the site has left. When it starts a new sharing, the entries of
/// <c>Merged</c> move here, each with the last edition that the site had recorded for the old table.
/// </param>
internal sealed record TableLineage(
    ulong Base,
    long Edition,
    ImmutableArray<ulong> Merged,
    [property: JsonPropertyName("left")] ImmutableArray<OtherSharing> FormerSharings
)
{
    /// <summary>
    /// The maximum length of each list. It keeps the row short, whatever another site sends, and one base origin in
    /// common is enough.
    /// </summary>
    private const int MaxOrigins = 1000;

    /// <summary>
    /// How far the edition must have risen for a site to count as added again: the table's owner (the first of its
    /// sites) removes it in one edition, and adds it in another.
    /// </summary>
    private const int EditionsToReturn = 2;

    /// <summary>Whether the table has not merged with another site's table yet, in its current sharing.</summary>
    [JsonIgnore]
    public bool IsNew => Merged.IsEmpty;

    /// <summary>
    /// Whether an operator has let it join another site's table, although deleted rows may come back. The next merge
    /// uses up this permission.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool MayJoin { get; init; }

    /// <summary>The text of a table's row, and its revision; null and 0 for none.</summary>
    public static (string? Text, long Revision) Read(IRowReader rows, string table) =>
        rows.Get(SystemTables.Lineages, Encoding.UTF8.GetBytes(table), rows.Position.Revision) is { } row
            ? (Encoding.UTF8.GetString(row.Value.Span), row.Revision)
            : default;

    /// <summary>
    /// Returns a function that gives a table's stored text, or null, for a caller that needs those of about
    /// <paramref name="tables"/> tables. One scan is cheaper than single reads, unless most rows are of dropped tables.
    /// </summary>
    public static Func<string, string?> TextsOf(IRowReader rows, int tables)
    {
        var areMostRowsUnneeded = rows.SizeOf(SystemTables.Lineages).Rows > 2 * tables;
        if (areMostRowsUnneeded)
        {
            return table => Read(rows, table).Text;
        }

        var texts = rows.Range(SystemTables.Lineages, KeyRange.All, rows.Position.Revision)
            .ToDictionary(
                static row => Encoding.UTF8.GetString(row.Key.Span),
                static row => Encoding.UTF8.GetString(row.Value.Span)
            );
        return table => texts.GetValueOrDefault(table);
    }

    /// <summary>
    /// Builds the lineage of a table's current sharing from its stored text. If the text describes an earlier sharing,
    /// the result is a new lineage, which has that sharing's <c>Merged</c> in its <c>FormerSharings</c>.
    /// </summary>
    /// <exception cref="JsonException">The text is no such row.</exception>
    public static TableLineage OfSharing(string? text, TableSharing sharing)
    {
        var stored = text is null ? null : JsonSerializer.Deserialize(text, SiteJson.Default.TableLineage);
        if (stored?.Base == sharing.Base)
        {
            return stored with { Edition = sharing.Edition };
        }

        if (stored is null)
        {
            return new TableLineage(sharing.Base, sharing.Edition, Merged: [], FormerSharings: []);
        }

        // The stored lineage is of an earlier sharing, so the site has left all that it had merged with then. If the
        // list gets too long, the oldest entries go.
        var newlyLeft = stored.Merged.Select(merged => new OtherSharing(merged, stored.Edition));
        var left = stored.FormerSharings.Concat(newlyLeft).TakeLast(MaxOrigins);
        return new TableLineage(sharing.Base, sharing.Edition, Merged: [], FormerSharings: [.. left]);
    }

    /// <summary>Whether both describe the same table, that is, they have a sharing in common.</summary>
    public bool IsSameTable(TableLineage other) => Sharings().Intersect(other.Sharings()).Any();

    /// <summary>
    /// Whether this site was once part of the other's table, in an earlier sharing. Unlike <see cref="HasLeft"/>, it
    /// stays true after the site was added again.
    /// </summary>
    public bool WasPartOf(TableLineage other) =>
        FormerSharings.Select(static former => former.Base).Intersect(other.Sharings()).Any();

    /// <summary>Whether this site has left the other's table, and was not added again.</summary>
    /// <param name="copiedByOther">
    /// The base origin of this site's sharing that the other site has copied; 0 if it has copied none.
    /// </param>
    /// <remarks>
    /// Example: B leaves the table at edition 3, which ends its sharing B1, and starts B2. The owner A removes B in
    /// edition 4, and adds it in edition 5. No message tells B that it was added again, so it needs both of two signs:
    /// <list type="number">
    /// <item>A's edition has risen by two. This alone is not enough, because two changes of columns do that too.</item>
    /// <item>A has noticed the departure: it now reports a copy of B2, or none, instead of one of B1.</item>
    /// </list>
    /// </remarks>
    public bool HasLeft(TableLineage other, ulong copiedByOther)
    {
        var otherSharings = other.Sharings().ToHashSet();
        var hasOtherNoticedDeparture = copiedByOther == 0 || copiedByOther == Base;
        return FormerSharings.Any(former => otherSharings.Contains(former.Base) && !WasAddedAgain(former));

        bool WasAddedAgain(OtherSharing former) =>
            hasOtherNoticedDeparture && other.Edition >= former.Edition + EditionsToReturn;
    }

    /// <summary>
    /// Whether <paramref name="other"/> shows that some site has left the table and returned: it has a sharing that is
    /// unknown here, of a site whose earlier sharing has merged here.
    /// </summary>
    /// <remarks>
    /// The upper half of a base origin is a hash of its site's name. So if B1 of site B has merged here and B2 appears,
    /// both can be traced to B.
    /// </remarks>
    public bool ShowsReturningSite(TableLineage other)
    {
        var unknownSharings = other.Sharings().Except(Sharings());
        return unknownSharings.Any(unknown => Merged.Any(earlier => SiteNames.AreOfOneSite(earlier, unknown)));
    }

    /// <summary>The lineage after merging with the other's table.</summary>
    public TableLineage MergedWith(TableLineage other) =>
        this with
        {
            Merged = [.. Sharings().Union(other.Sharings()).Take(MaxOrigins)],
            MayJoin = false,
        };

    /// <summary>The text of its row.</summary>
    public string ToText() => JsonSerializer.Serialize(this, SiteJson.Default.TableLineage);

    /// <summary>
    /// Returns a transaction that writes its row, unless the row or the table has changed since they were read.
    /// </summary>
    /// <param name="table">The table's name, with the revision of its definition as it was read.</param>
    /// <param name="revision">The revision of the lineage's row as it was read; 0 if there was none.</param>
    public Transaction ToConditionalWrite(TableRequirement table, long revision)
    {
        var key = Encoding.UTF8.GetBytes(table.Table);
        return new Transaction(
            Requires: [table],
            If: [Condition.OnNumber(SystemTables.Lineages, key, ConditionSubject.Revision, Comparison.Equal, revision)],
            Then:
            [
                new Operation.Put(
                    SystemTables.Lineages,
                    key,
                    Encoding.UTF8.GetBytes(ToText()),
                    SystemTables.ContentType
                ),
            ],
            Else: []
        );
    }

    // All sharings that belong to this table: the site's current one, and those that it has merged with.
    private IEnumerable<ulong> Sharings() => Merged.Append(Base);
}
