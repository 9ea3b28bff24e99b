using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Json;
using Sum = RaftCluster.StateMachine.Versions.Merging.MergedColumn.Sum;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The operations on a sum column: a counter whose value is the total of its parts. Each part has a key, an amount, and
/// a number that tells which of two states of that part is newer. There are four kinds of keys:
/// <code>
/// A      (an origin)       all that this writer has added
/// ~A     (its complement)  the negative amount that cancels those additions
/// base   (0)               what a default or an assignment has set
/// scale  (2^63)            a zero such as 0.00, whose spelling records how many decimal places the sum shows
/// </code>
/// </summary>
/// <remarks>
/// For example, {base: 10, A: 5, B: 3} is 18. Assigning 100 gives {base: 100, A: 5, ~A: -5, B: 3, ~B: -3}. If B
/// concurrently adds 2, its part becomes 5, and the merged sum is 102. Writers who cancel the same amount, or start
/// from the same base, write the same part, so it counts once.
/// </remarks>
public static class SumParts
{
    // The keys of the base and the scale, and the number of a default. That is low, so that an assignment wins.
    private const ulong BaseOrigin = 0;
    private const ulong ScaleOrigin = 1UL << 63;
    private const long DefaultBaseNumber = 1;

    /// <summary>How many bits of a base's number distinguish writers with equal times.</summary>
    private const int WriterBits = 10;

    internal static Sum None { get; } = new(ImmutableSortedDictionary<ulong, (long, string)>.Empty);

    /// <summary>Whether a number has few enough digits to be added.</summary>
    public static bool IsWithinLimits(ReadOnlySpan<byte> number) =>
        DecimalText.TryParse(number, out var read) && read.TryAdd(DecimalText.Zero, out _);

    /// <summary>
    /// The sum as reads return it. A merge can't be rejected, so a total with too many digits is clamped to the limit.
    /// </summary>
    internal static ReadOnlyMemory<byte> Format(this Sum sum)
    {
        // The total is decimal text, such as -12.50.
        var total = sum.Total();
        var decimals = DecimalsOf(total);
        var point = decimals == 0 ? total.Length : total.Length - decimals - 1;
        var sign = total[0] == '-' ? "-" : "";
        if (point - sign.Length > DecimalText.MaximumDigits)
        {
            return Encoding.ASCII.GetBytes(sign + new string('9', DecimalText.MaximumDigits));
        }

        // Drop trailing zeros, but not below the recorded scale.
        if (decimals > 0 && sum.Scale() is { } scale)
        {
            decimals = Math.Max(scale, total.AsSpan(point + 1).TrimEnd((byte)'0').Length);
        }

        return total.AsMemory(0, decimals == 0 ? point : point + 1 + decimals);
    }

    /// <summary>
    /// Returns a copy that shows as many decimal places as <paramref name="value"/>, without the trailing zeros that
    /// earlier parts would leave.
    /// </summary>
    internal static Sum WithScaleOf(this Sum sum, ReadOnlySpan<byte> value, in Stamp stamp)
    {
        var scale = ScaleOf(value);
        // Without a recorded scale, a sum shows the decimal places of its total. A scale is needed only to show fewer.
        var hasScaleAlready = sum.Scale() is { } known ? known == scale : DecimalsOf(sum.Total()) <= scale;
        return hasScaleAlready ? sum : sum.WithScale(scale, stamp);
    }

    /// <summary>Returns a copy without the scale, for the older form of rows that version 0.2.0 reads.</summary>
    internal static Sum WithoutScale(this Sum sum) => new(sum.Parts.Remove(ScaleOrigin));

    /// <summary>Merges two sums, keeping the newest of each part.</summary>
    internal static Sum Join(Sum one, Sum other)
    {
        // In a part, Number tells which state is newer, and Part is the amount as decimal text.
        var parts = one.Parts;
        foreach (var (origin, part) in other.Parts)
        {
            // The higher number wins, and the greater text breaks a tie.
            var keepsOwnPart =
                parts.TryGetValue(origin, out var known)
                && (
                    known.Number != part.Number
                        ? known.Number > part.Number
                        : string.CompareOrdinal(known.Part, part.Part) >= 0
                );
            parts = keepsOwnPart ? parts : parts.SetItem(origin, part);
        }

        return new Sum(parts);
    }

    /// <summary>Returns a copy whose base is replaced by a default.</summary>
    internal static Sum WithDefaultBase(this Sum sum, ReadOnlySpan<byte> number) =>
        sum.WithBase(DefaultBaseNumber, number);

    /// <summary>Adds an amount to the writer's own part.</summary>
    internal static Sum Plus(this Sum sum, ReadOnlySpan<byte> amount, in Stamp stamp)
    {
        var part = Encoding.ASCII.GetBytes(sum.Parts.TryGetValue(stamp.Origin, out var known) ? known.Part : "0");
        // An amount with more decimal places widens the recorded scale.
        sum = sum.Scale() is { } scale && ScaleOf(amount) > scale ? sum.WithScale(ScaleOf(amount), stamp) : sum;
        return new Sum(
            sum.Parts.SetItem(stamp.Origin, (stamp.Number, Encoding.ASCII.GetString(Sum.Add(part, amount))))
        );
    }

    /// <summary>Resets the sum to 0 by cancelling all its parts.</summary>
    /// <param name="sum">The sum.</param>
    /// <param name="writers">Covers all writers that have a part in it.</param>
    internal static Sum Cleared(this Sum sum, VersionVector writers)
    {
        var parts = sum.Parts;
        // Write numbers start at 1, so the test with 1 asks whether the vector knows that origin at all. That skips the
        // base, the scale and earlier cancellations, whose keys are not origins.
        var partsOfWriters = sum.Parts.Where(part => writers.Has(Stamp.At(1, part.Key)));
        foreach (var (origin, (number, part)) in partsOfWriters)
        {
            parts = parts.SetItem(
                ~origin,
                (number, Encoding.ASCII.GetString(Sum.Negative(Encoding.ASCII.GetBytes(part))))
            );
        }

        // The base is not cancelled by another part, but overwritten with 0.
        return parts.ContainsKey(BaseOrigin) ? new Sum(parts).WithDefaultBase("0"u8) : new Sum(parts);
    }

    /// <summary>
    /// Sets the sum to a value. Of concurrent assignments the latest wins, and concurrent additions are kept.
    /// </summary>
    internal static Sum Assigned(this Sum sum, ReadOnlySpan<byte> value, VersionVector writers, in Stamp stamp) =>
        sum.Cleared(writers).WithBase(NumberOf(stamp), value);

    // The number of a base or a scale: the write's time, with some bits of its origin to break ties.
    private static long NumberOf(in Stamp stamp) =>
        (stamp.Time << WriterBits) | (long)(stamp.Origin % (1 << WriterBits));

    /// <summary>How many digits follow the point in a number without an exponent.</summary>
    private static int DecimalsOf(ReadOnlySpan<byte> number) =>
        number.IndexOf((byte)'.') is >= 0 and var point ? number.Length - point - 1 : 0;

    // The decimal places of any number. Adding it to 0 first removes an exponent: 15e-1 becomes 1.5.
    private static int ScaleOf(ReadOnlySpan<byte> number) => DecimalsOf(Sum.Add("0"u8, number));

    private static int? Scale(this Sum sum) =>
        sum.Parts.TryGetValue(ScaleOrigin, out var zero) ? ScaleOf(Encoding.ASCII.GetBytes(zero.Part)) : null;

    private static Sum WithScale(this Sum sum, int scale, in Stamp stamp) =>
        new(sum.Parts.SetItem(ScaleOrigin, (NumberOf(stamp), scale == 0 ? "0" : "0." + new string('0', scale))));

    // Replaces the base. Its number always rises, so that the new base wins a merge with the old one.
    private static Sum WithBase(this Sum sum, long number, ReadOnlySpan<byte> value) =>
        new(
            sum.Parts.SetItem(
                BaseOrigin,
                (
                    Math.Max(number, sum.Parts.GetValueOrDefault(BaseOrigin).Number + 1),
                    Encoding.ASCII.GetString(Sum.Add("0"u8, value))
                )
            )
        );
}
