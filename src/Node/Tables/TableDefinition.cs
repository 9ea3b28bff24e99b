using System.Collections.Frozen;
using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Tables;

/// <summary>Who makes a table's keys.</summary>
internal enum TableKey
{
    /// <summary>The caller, or the leader (a UUID) for a row that is posted.</summary>
    Given,

    /// <summary>The cluster: a row's key is the revision that made it, as 19 digits.</summary>
    Revision,
}

/// <summary>What a table without a leader asks of the nodes that hold its copies, unless a request says otherwise.</summary>
/// <param name="W">How many disks must have a write; null for a majority.</param>
/// <param name="R">How many copies must answer a read; null for a majority.</param>
/// <param name="Sloppy">Whether fewer are enough when the others are out of reach.</param>
/// <param name="N">How many copies a row has. It is stored for a placed table alone.</param>
internal sealed record LeaderlessSettings(int? W = null, int? R = null, bool Sloppy = false, int? N = null)
{
    /// <summary>Stands for all copies, however many those are.</summary>
    public const int All = -1;

    /// <summary>How many partitions a placed table has; 0 for a table of all voters.</summary>
    public int Partitions { get; init; }

    /// <summary>How long a row lives whose writer does not say, in milliseconds; 0 for ever.</summary>
    public long TtlMs { get; init; }
}

/// <summary>What the rows of a table are.</summary>
/// <param name="Columns">The columns, in the order rows show them; default for a table whose rows are any JSON objects.</param>
/// <param name="Key">Who makes the keys.</param>
internal sealed record TableDefinition(ImmutableArray<Column> Columns, TableKey Key)
{
    /// <summary>The most rows it may hold; null for any number.</summary>
    public long? MaxRows { get; init; }

    /// <summary>The most bytes its rows' keys and values may take, as they are kept; null for any.</summary>
    public long? MaxBytes { get; init; }

    /// <summary>How it works without a leader; null for a table whose rows the leader writes.</summary>
    public LeaderlessSettings? Leaderless { get; init; }

    /// <summary>The clusters that share it, by the names of their sites; none for a table of this cluster alone.</summary>
    public ImmutableArray<string> Sites { get; init; } = [];

    /// <summary>This cluster's notes on the sharing; of no meaning without <see cref="Sites"/>.</summary>
    public TableSharing Sharing { get; init; }

    /// <summary>Which sites write its rows, by how the keys begin; none unless <see cref="Conflicts"/> is <see cref="ConflictRule.Home"/>.</summary>
    public ImmutableArray<TableHome> Homes { get; init; } = [];

    /// <summary>What becomes of writes that did not know of each other; of meaning in a table without a leader, and in a shared one.</summary>
    public ConflictRule Conflicts { get; init; }

    /// <summary>The most columns a table has.</summary>
    public const int MostColumns = 1000;

    private readonly FrozenDictionary<string, int> _places = PlacesOf(Columns);
    private IReadOnlyDictionary<string, ColumnForm>? _forms;
    private Lengths? _lengths;

    /// <summary>The columns. A copy with other columns must not keep what was derived from the old ones.</summary>
    public ImmutableArray<Column> Columns
    {
        get;
        init => (field, _places, _forms, _lengths) = (value, PlacesOf(value), null, null);
    } = Columns;

    /// <summary>Any JSON object, under any key.</summary>
    public static TableDefinition Free { get; } = new(default, TableKey.Given);

    /// <summary>Whether rows are any JSON objects.</summary>
    public bool IsFree => Columns.IsDefault;

    /// <summary>What merging needs to know of its columns; none when rows are any JSON objects.</summary>
    public IReadOnlyDictionary<string, ColumnForm> Forms => _forms ??= (IsFree ? [] : Columns).ToDictionary(
        static column => column.Name, static column => new ColumnForm(column.Merge, column.Earlier),
        StringComparer.Ordinal);

    /// <summary>The most bytes that defaults add to a row that is written.</summary>
    public long BytesOfDefaults => (_lengths ??= Measure()).OfDefaults;

    /// <summary>The most bytes that the defaults of added columns add to a row that is shown.</summary>
    public long MostAdded => (_lengths ??= Measure()).OfAdded;

    /// <summary>The place of a column; negative when there is none of this name.</summary>
    public int PlaceOf(string column) => _places.TryGetValue(column, out var at) ? at : -1;

    /// <summary>The value, as JSON, that rows show in a column that is younger than they are; empty for none.</summary>
    public ReadOnlyMemory<byte> EarlierOf(string column) => PlaceOf(column) is >= 0 and var at ? Columns[at].Earlier : default;

    /// <summary>Whether a row may have a value in one column alone.</summary>
    public bool MayHaveOnly(string column) =>
        Columns.All(other => other.Name == column || (other.Nullable && other.Earlier is null));

    /// <summary>The fault of naming a column that is not there.</summary>
    public Fault Unknown(string column) => new(
        Places.Member("", column),
        $"is no column of this table{Configuration.NearestName.Hint(column, Columns.Select(each => each.Name))}");

    private static FrozenDictionary<string, int> PlacesOf(ImmutableArray<Column> columns) =>
        (columns.IsDefault ? [] : columns)
        .Select((column, at) => KeyValuePair.Create(column.Name, at)).ToFrozenDictionary(StringComparer.Ordinal);

    private Lengths Measure() => IsFree ? new(0, 0) : new(
        Columns.Sum(static column =>
            (long)Math.Max((column.Default as ColumnDefault.Constant)?.Json.Length ?? 0, column.Earlier?.Length ?? 0)),
        Columns.Sum(static column => column.Earlier?.Length ?? 0L));

    private sealed record Lengths(long OfDefaults, long OfAdded);
}
