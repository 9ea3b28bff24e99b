using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Cli;

internal enum GeneratedKeys
{
    Number,
    Uuid,
}

internal enum CsvEscapes
{
    None,
    Backslash,
    Literal,
}

/// <summary>
/// How an import makes rows of CSV or JSON; <see cref="CsvOptionsOf"/> describes them. Null means that the user has
/// not chosen, so a doubtful cell is rejected.
/// </summary>
internal sealed record CsvOptions
{
    internal string? Key { get; init; }
    internal GeneratedKeys? Generated { get; init; }
    internal bool MakesKeys => Key is not null || Generated is not null;
    internal bool LastWins { get; init; }
    internal bool Creates { get; init; }
    internal Column[] Columns { get; init; } = [];
    internal string[] Skipped { get; init; } = [];
    internal bool Replaces { get; init; }
    internal Encoding? Encoding { get; init; }
    internal int? HeaderLine { get; init; }
    internal char? Separator { get; init; }
    internal CsvEscapes? Escapes { get; init; }
    internal CsvGuard? Guard { get; init; }
    internal string[] Nulls { get; init; } = [];
    internal DecimalMark? Mark { get; init; }

    /// <summary>The decimal marks that <c>--create</c> has found, by column.</summary>
    internal Dictionary<string, DecimalMark?> Marks { get; init; } = [];
    internal TimeZoneInfo? Zone { get; init; }
    internal DateOrder? DateOrder { get; init; }

    /// <summary>The columns in which <c>--create</c> has found mostly numbers, whatever their type.</summary>
    internal string[] Numeric { get; init; } = [];

    internal bool IsNumeric(Column column) => CsvHeader.IndexOf(Numeric, column.Name) >= 0;
}
