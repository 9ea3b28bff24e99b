using System.Collections.Frozen;
using System.Collections.Immutable;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>Who chooses the keys of a table's rows.</summary>
internal enum TableKey
{
    /// <summary>The caller, or the leader (a UUID) for a row that is posted.</summary>
    Given,

    /// <summary>The cluster: a row's key is the revision that created it, as 19 digits.</summary>
    Revision,
}

/// <summary>The replication settings of a table without a leader. A request can override the quorums.</summary>
/// <param name="W">How many disks must have a write; null for a majority.</param>
/// <param name="R">How many replicas must respond to a read; null for a majority.</param>
/// <param name="Sloppy">Whether fewer are enough when the others are unreachable.</param>
/// <param name="N">
/// The number of replicas of each row. It is stored only for a placed table, whose rows are each on that many members.
/// Any other table is on all voters.
/// </param>
internal sealed record LeaderlessSettings(int? W = null, int? R = null, bool Sloppy = false, int? N = null)
{
    /// <summary>The value that means all replicas, however many there are.</summary>
    public const int All = -1;

    /// <summary>As the w or r of a request: more than half of the replicas, however many there are.</summary>
    public const int Majority = -2;

    /// <summary>How many partitions a placed table has; 0 for a table of all voters.</summary>
    public int Partitions { get; init; }

    /// <summary>The default TTL of a row, in milliseconds; 0 for no expiry.</summary>
    public long TtlMs { get; init; }
}

/// <summary>A table's schema and settings: its columns, keys, quota and replication.</summary>
/// <param name="Columns">
/// The columns, in the order rows show them; default for a table whose rows are any JSON objects.
/// </param>
internal sealed record TableDefinition(ImmutableArray<Column> Columns, TableKey Key)
{
    /// <summary>The maximum number of rows; null for no limit.</summary>
    public long? MaxRows { get; init; }

    /// <summary>The maximum bytes of stored keys and values; null for no limit.</summary>
    public long? MaxBytes { get; init; }

    /// <summary>How it works without a leader; null for a table whose rows the leader writes.</summary>
    public LeaderlessSettings? Leaderless { get; init; }

    /// <summary>
    /// The clusters that share it, by the names of their sites; none for a table of this cluster alone.
    /// </summary>
    public ImmutableArray<string> Sites { get; init; } = [];

    /// <summary>This cluster's metadata about the sharing; meaningful only with <see cref="Sites"/>.</summary>
    public TableSharing Sharing { get; init; }

    /// <summary>How its last sharing ended; null while it is shared, or if it never was.</summary>
    public SharingEnd? SharingEnd { get; init; }

    /// <summary>
    /// Which site writes which key prefix; empty unless <see cref="Conflicts"/> is <see cref="ConflictRule.Home"/>.
    /// </summary>
    public ImmutableArray<TableHome> Homes { get; init; } = [];

    /// <summary>Whether a site is the home of some rows.</summary>
    public bool HasHomeAt(string? site) => Homes.Any(home => home.Site == site);

    /// <summary>How concurrent writes are resolved, in a table without a leader and in a shared one.</summary>
    public ConflictRule Conflicts { get; init; }

    /// <summary>
    /// The columns, dropped ones too, whose default has changed since they were added. If one is added again, old rows
    /// then show the same value in it as before. See <see cref="Tables.ChangedDefaults"/>.
    /// </summary>
    public ImmutableArray<Column> ChangedDefaults { get; init; } = [];

    public ImmutableArray<FormerColumn> FormerColumns { get; init; } = [];

    /// <summary>Whether it was ensured in this cluster, so that a new site's definition is united with it.</summary>
    public bool IsEnsured { get; init; }

    public const int MaxColumns = 1000;

    private readonly FrozenDictionary<string, int> _indexes = IndexesOf(Columns);
    private IReadOnlyDictionary<string, ColumnForm>? _forms;
    private Lengths? _lengths;

    /// <summary>The columns. A copy with other columns must not keep what was derived from the old ones.</summary>
    public ImmutableArray<Column> Columns
    {
        get;
        init
        {
            field = value;
            _indexes = IndexesOf(value);
            _forms = null;
            _lengths = null;
        }
    } = Columns;

    /// <summary>
    /// The definition of a free table: it has no columns, so a row is any JSON object, under any key.
    /// </summary>
    public static TableDefinition Free { get; } = new(Columns: default, TableKey.Given);

    /// <summary>Whether rows are any JSON objects.</summary>
    public bool IsFree => Columns.IsDefault;

    /// <summary>
    /// Each column's merge rule and its value in older rows, which merging needs. It is empty for a table without
    /// columns.
    /// </summary>
    public IReadOnlyDictionary<string, ColumnForm> Forms =>
        _forms ??= (IsFree ? [] : Columns).ToDictionary(
            static column => column.Name,
            static column => new ColumnForm(column.Merge, column.ValueInOlderRows),
            StringComparer.Ordinal
        );

    /// <summary>The maximum bytes that defaults add to a row when it is written.</summary>
    public long BytesOfDefaults => (_lengths ??= Measure()).OfDefaults;

    /// <summary>The maximum bytes that the defaults of added columns add to a row when it is read.</summary>
    public long MaxAddedBytes => (_lengths ??= Measure()).OfAdded;

    /// <summary>The index of a column; negative if there is none of this name.</summary>
    public int IndexOf(string column) => _indexes.TryGetValue(column, out var at) ? at : -1;

    public Column? Find(string column) => IndexOf(column) is >= 0 and var at ? Columns[at] : null;

    public FormerColumn? FindFormer(string column) => FormerColumns.FirstOrDefault(former => former.Name == column);

    /// <summary>The type of a column; any, if there is none of this name.</summary>
    public ColumnKind TypeOf(string column) => IndexOf(column) is >= 0 and var at ? Columns[at].Type : ColumnKind.Any;

    /// <summary>The JSON value that readers see in rows older than a column; empty for none.</summary>
    public ReadOnlyMemory<byte> EarlierOf(string column) =>
        IndexOf(column) is >= 0 and var at ? Columns[at].ValueInOlderRows : default;

    /// <summary>
    /// Whether a row that has only this column is valid. Every other column must be nullable, and must have no value
    /// for older rows, because readers would see that value in its place.
    /// </summary>
    public bool MayHaveOnly(string column) =>
        Columns.All(other => other.Name == column || (other.Nullable && other.ValueInOlderRows is null));

    public ValidationError UnknownColumn(string column) =>
        new(
            JsonPaths.Member("", column),
            "is not a column of this "
                + $"table{Platform.Configuration.NearestName.Hint(column, Columns.Select(each => each.Name))}"
        );

    private static FrozenDictionary<string, int> IndexesOf(ImmutableArray<Column> columns) =>
        (columns.IsDefault ? [] : columns)
            .Select((column, at) => KeyValuePair.Create(column.Name, at))
            .ToFrozenDictionary(StringComparer.Ordinal);

    private Lengths Measure() =>
        IsFree
            ? new(OfDefaults: 0, OfAdded: 0)
            : new(
                OfDefaults: Columns.Sum(static column =>
                    (long)
                        Math.Max(
                            (column.Default as ColumnDefault.Constant)?.Json.Length ?? 0,
                            column.ValueInOlderRows?.Length ?? 0
                        )
                ),
                OfAdded: Columns.Sum(static column => column.ValueInOlderRows?.Length ?? 0L)
            );

    private sealed record Lengths(long OfDefaults, long OfAdded);
}
