namespace RaftCluster.Cli;

/// <summary>
/// The facts about a line shortly below the presumed header of a CSV file. Either that line is a row, or it is the real
/// header and the upper line is a title. The rules are frozen: <c>--header-line</c> settles any other case.
/// </summary>
internal sealed record CsvHeaderRival(CsvHeaderRival.Line Upper, CsvHeaderRival.Line Lower)
{
    internal required bool HasKeyName { get; init; }

    internal required bool IsWider { get; init; }

    internal required bool FollowsBlank { get; init; }

    internal required bool HasNumber { get; init; }

    /// <summary>Whether it has a number in a column where a line between the two has one.</summary>
    internal required bool HasNumberBelowNumber { get; init; }

    /// <summary>The same without years, which may be headings, as in "region,2024" below "Year,2024".</summary>
    internal required bool HasAmountBelowNumber { get; init; }

    /// <summary>Whether the lower line may be the header. The first rule that matches decides.</summary>
    internal bool MayBeHeader =>
        this switch
        {
            { IsWider: true } => true,

            // A header starts a block of lines. But empty lines also divide rows, so the other rules look for a row.
            { FollowsBlank: false } or { Lower.PrecedesBlank: true } => false,
            { HasKeyName: false } => !HasAmountBelowNumber,

            // A row rarely has the key's heading as its key, or begins with it.
            _ when Lower.KeyPlace == Upper.KeyPlace => true,
            { Lower: { KeyPlace: 0, SpellsKey: true } } => true,

            // A line with rows directly below it is more likely the header than one that stands alone.
            { Upper.PrecedesBlank: true, Lower.PrecedesText: true } => true,

            // A row has numbers where the rows above it have them.
            { HasNumberBelowNumber: true } or { Upper.PrecedesBlank: true, HasNumber: true } => false,

            // A title has the key's heading after a label, as in "Sorted by,id". A header spells it as the user does.
            { Upper.KeyPlace: not 0 } => true,
            _ when Lower.SpellsKey != Upper.SpellsKey => Lower.SpellsKey,
            _ => Upper.PrecedesBlank,
        };

    /// <summary>One of the two lines. <c>SpellsKey</c> means that it has the key's heading in the same case.</summary>
    internal readonly record struct Line(int KeyPlace, bool SpellsKey, bool PrecedesBlank, bool PrecedesText);
}
