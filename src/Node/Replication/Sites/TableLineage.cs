using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Identifies which table a name refers to at one site. The name alone does not: a site that was away or restored can
/// still have a table that the others have dropped and recreated. Each period in which a site shares a table (a
/// sharing) has a random id, its base origin. Two sites have the same table if their lineages have one of those in
/// common. The lineage's row outlives the table.
/// </summary>
/// <param name="Base">The base origin of the sharing that it describes.</param>
/// <param name="Edition">
/// The last edition of that sharing's definition. The edition counts the definition's changes.
/// </param>
/// <param name="Merged">
/// The base origins of all sharings whose rows may be in the table; empty until it first merges with one.
/// </param>
/// <param name="Left">
/// The base origins that were merged into this site's earlier sharings of that name, each with the last edition.
/// </param>
internal sealed record TableLineage(
    ulong Base,
    long Edition,
    ImmutableArray<ulong> Merged,
    ImmutableArray<OtherSharing> Left
)
{
    /// <summary>
    /// The maximum length of each list. It keeps the row short, whatever another site sends, and one base origin in
    /// common is enough.
    /// </summary>
    private const int MaxOrigins = 1000;

    /// <summary>
    /// How far the edition must have risen for a site to count as added again: the table's owner removes it in one
    /// edition, and adds it in another.
    /// </summary>
    private const int EditionsToReturn = 2;

    /// <summary>Whether it has merged with nothing yet.</summary>
    [JsonIgnore]
    public bool IsNew => Merged.IsEmpty;

    /// <summary>Whether an operator has let it join another site's table: see <see cref="TableAdmission"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool MayJoin { get; init; }

    /// <summary>The text of a table's row, and its revision; null and 0 for none.</summary>
    public static (string? Text, long Revision) Read(IRowReader rows, string table) =>
        rows.Get(SystemTables.Lineages, Encoding.UTF8.GetBytes(table), rows.Position.Revision) is { } row
            ? (Encoding.UTF8.GetString(row.Value.Span), row.Revision)
            : default;

    /// <summary>
    /// Returns a lookup of the stored lineages, for reading about <paramref name="tables"/> of them. One scan is
    /// cheaper than single reads, unless most rows are of dropped tables.
    /// </summary>
    public static Func<string, string?> TextsOf(IRowReader rows, int tables)
    {
        if (rows.SizeOf(SystemTables.Lineages).Rows > 2 * tables)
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
    /// The lineage of a table's current sharing. If the row is of an earlier sharing, that counts as left.
    /// </summary>
    /// <exception cref="JsonException">The text is no such row.</exception>
    public static TableLineage Of(string? text, TableSharing sharing)
    {
        var stored = text is null ? null : JsonSerializer.Deserialize(text, SiteJson.Default.TableLineage);
        if (stored?.Base == sharing.Base)
        {
            return stored with { Edition = sharing.Edition };
        }

        var left = stored?.Left.Concat(stored.Merged.Select(one => new OtherSharing(one, stored.Edition))) ?? [];
        return new TableLineage(sharing.Base, sharing.Edition, [], [.. left.TakeLast(MaxOrigins)]);
    }

    /// <summary>Whether both refer to the same table.</summary>
    public bool IsSameTable(TableLineage other) => Members().Intersect(other.Members()).Any();

    /// <summary>Whether an earlier sharing of this site had merged with the other's table.</summary>
    public bool WasPartOf(TableLineage other) => Left.Select(static left => left.Base).Intersect(other.Members()).Any();

    /// <summary>Whether this site has left the other's table, and was not added again.</summary>
    /// <param name="other">The table at the other site.</param>
    /// <param name="follows">The base origin of this site that the other follows; 0 for none.</param>
    public bool HasLeft(TableLineage other, ulong follows)
    {
        var members = other.Members().ToHashSet();
        var followsEarlierSharing = follows != 0 && follows != Base;
        return Left.Any(left =>
            members.Contains(left.Base) && (followsEarlierSharing || other.Edition < left.Edition + EditionsToReturn)
        );
    }

    /// <summary>
    /// Whether <paramref name="other"/> has a sharing that is unknown here, of a site whose earlier sharing has merged
    /// here. That site has left the table and returned.
    /// </summary>
    public bool ShowsReturningSite(TableLineage other) =>
        other.Members().Except(Members()).Any(added => Merged.Any(known => SiteNames.AreOfOneSite(known, added)));

    /// <summary>The lineage after merging with the other's table.</summary>
    public TableLineage With(TableLineage other) =>
        this with
        {
            Merged = [.. Members().Union(other.Members()).Take(MaxOrigins)],
            MayJoin = false,
        };

    /// <summary>The text of its row.</summary>
    public string ToText() => JsonSerializer.Serialize(this, SiteJson.Default.TableLineage);

    /// <summary>
    /// Returns a transaction that writes its row, unless the row or the table has changed since they were read.
    /// </summary>
    public Transaction ToReplace(TableRequirement table, long revision)
    {
        var key = Encoding.UTF8.GetBytes(table.Table);
        return new Transaction(
            [table],
            [Condition.OnNumber(SystemTables.Lineages, key, ConditionSubject.Revision, Comparison.Equal, revision)],
            [new Operation.Put(SystemTables.Lineages, key, Encoding.UTF8.GetBytes(ToText()), SystemTables.ContentType)],
            []
        );
    }

    private IEnumerable<ulong> Members() => Merged.Append(Base);
}
