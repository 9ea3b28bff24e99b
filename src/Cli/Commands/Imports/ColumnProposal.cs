using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

internal enum CellKind
{
    /// <summary>Text such as <c>NA</c>, which is null among numbers, truth values or times.</summary>
    Marker,
    Number,
    Boolean,
    Time,
    Object,
    Array,
    Text,

    /// <summary>The kind of a column whose values have several kinds.</summary>
    Any,
}

/// <summary>Infers a column's type from the kinds of its values in CSV or JSON, for <c>import --create</c>.</summary>
internal sealed class ColumnProposal(string name)
{
    private static readonly HashSet<string> _markers = new(
        [
            "",
            .. @"NA N/A N.A. <NA> NaN NaT NULL None nil \N - '- -- --- – — . .. ... … ?".Split(' '),
            .. "#N/A #NULL! #DIV/0! #VALUE! #REF! #NUM! #NAME?".Split(' '),
        ],
        StringComparer.OrdinalIgnoreCase
    );

    private readonly long[] _counts = new long[(int)CellKind.Any];

    /// <summary>Whether the values have several kinds, apart from markers.</summary>
    internal bool IsMixed => _counts.Count(static count => count > 0) > (CountOf(CellKind.Marker) > 0 ? 2 : 1);

    internal static bool IsMarker(string text) => text.Length < 16 && _markers.Contains(text.Trim());

    /// <summary>Whether markers are null in a column. Text that the user has declared keeps them.</summary>
    internal static bool TakesMarkers(Column column, CsvOptions options) =>
        column is { Type: ColumnType.Number or ColumnType.Boolean } or { Format: Column.TimeFormat }
        || (column is { Type: ColumnType.Text, Nullable: true } && options.IsNumeric(column));

    internal static CellKind KindOf(string text) =>
        IsMarker(text) ? CellKind.Marker
        : text is [>= '0' and <= '9', _, _, _, '-', ..] && TimeText.Convert(text, out _) is null ? CellKind.Time
        : CellKind.Text;

    /// <summary>Counts a value that is not null.</summary>
    internal void Add(CellKind kind) => _counts[(int)kind]++;

    internal long CountOf(CellKind kind) => _counts[(int)kind];

    internal bool IsMostly(CellKind kind) => 2 * CountOf(kind) > _counts.Sum() - CountOf(CellKind.Marker);

    /// <summary>
    /// The kind that holds all values. A few odd ones among numbers or times don't change the column's type, because
    /// it would then compare wrongly. The check of the file names them instead.
    /// </summary>
    internal CellKind Kind()
    {
        CellKind[] kinds =
        [
            .. Enum.GetValues<CellKind>()
                .Where(each => each is not (CellKind.Marker or CellKind.Any) && CountOf(each) > 0),
        ];
        return kinds switch
        {
            [] when CountOf(CellKind.Marker) > 0 => CellKind.Text,
            [CellKind.Object or CellKind.Array] when CountOf(CellKind.Marker) > 0 => CellKind.Any,
            [var only] => only,
            [CellKind.Time, CellKind.Text] => IsMostly(CellKind.Time) ? CellKind.Time : CellKind.Text,
            _ => IsMostly(CellKind.Number) ? CellKind.Number : CellKind.Any,
        };
    }

    /// <summary>Makes the column, which is nullable if one of the file's rows has no value for it.</summary>
    internal Column ColumnOf(CellKind kind, long rows)
    {
        var column = kind switch
        {
            CellKind.Number => new Column(name, ColumnType.Number),
            CellKind.Boolean => new Column(name, ColumnType.Boolean),
            CellKind.Time => Column.Time(name),
            CellKind.Object => new Column(name, ColumnType.Object),
            CellKind.Array => new Column(name, ColumnType.Array),
            CellKind.Any => new Column(name, ColumnType.Any),
            _ => new Column(name, ColumnType.Text),
        };
        return column with
        {
            Nullable =
                _counts.Sum() < rows
                || ((kind is not CellKind.Text || IsMostly(CellKind.Number)) && CountOf(CellKind.Marker) > 0),
        };
    }
}
