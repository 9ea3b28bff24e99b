using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Json;
using Sum = RaftCluster.StateMachine.Versions.Merging.MergedColumn.Sum;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The operations on a sum column: a counter that several writers change concurrently. Its value is the total of its
/// parts, and each writer changes only its own part, so a merge loses no addition. <c>Parts</c> maps a key to a pair of
/// a version (<c>Number</c>), which rises with each change, and an amount as decimal text (<c>Part</c>). For each key,
/// a merge keeps the pair with the higher version. There are four kinds of keys:
/// <code>
/// A      a writer's id (its origin)  all that this writer has added
/// ~A     the complement of that id   the negative amount that cancels those additions
/// base   0                           what a default or an assignment has set
/// scale  2^63                        a zero such as 0.00, which records how many decimal places the sum shows
/// </code>
/// </summary>
/// <remarks>
/// For example, {base: 10, A: 5, B: 3} is 18. Assigning 100 gives {base: 100, A: 5, ~A: -5, B: 3, ~B: -3}. If B
/// concurrently adds 2, its part becomes 5, and the merged sum is 102. Writers who cancel the same amount, or start
/// from the same base, write the same part, so it counts once.
/// </remarks>
public static class SumParts
{
    private const ulong BaseKey = 0;
    private const ulong ScaleKey = 1UL << 63;

    // The version of a base that a default has set. It is low, so that any assignment wins over it.
    private const long DefaultBaseVersion = 1;

    /// <summary>How many bits of a base's version distinguish writers with equal times.</summary>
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
        // The total is decimal text. -12.50 has 2 decimals, and an integer part of the length 3.
        var total = sum.Total();
        var decimals = DecimalsOf(total);
        var integerLength = decimals == 0 ? total.Length : total.Length - decimals - ".".Length;
        var sign = total[0] == '-' ? "-" : "";
        if (integerLength - sign.Length > DecimalText.MaximumDigits)
        {
            return Encoding.ASCII.GetBytes(sign + new string('9', DecimalText.MaximumDigits));
        }

        // Drop trailing zeros, but not below the recorded scale. With the scale 2, 1.5000 shows as 1.50. The total
        // needs no padding, because the scale's zero is one of its parts.
        if (decimals > 0 && sum.Scale() is { } scale)
        {
            var significantDecimals = total.AsSpan(integerLength + 1).TrimEnd((byte)'0').Length;
            decimals = Math.Max(scale, significantDecimals);
        }

        return total.AsMemory(0, decimals == 0 ? integerLength : integerLength + 1 + decimals);
    }

    /// <summary>
    /// Returns a copy that shows as many decimal places as <paramref name="value"/>. For example, a client puts 2 over
    /// 1.25. The parts then add up to 2.00, and the scale 0 makes the sum show 2.
    /// </summary>
    internal static Sum WithScaleOf(this Sum sum, ReadOnlySpan<byte> value, in Stamp stamp)
    {
        var scale = ScaleOf(value);
        // Without a recorded scale, a sum shows the decimal places of its total. A scale is needed only to show fewer.
        var hasScaleAlready = sum.Scale() is { } recorded ? recorded == scale : DecimalsOf(sum.Total()) <= scale;
        return hasScaleAlready ? sum : sum.WithScale(scale, stamp);
    }

    /// <summary>Returns a copy without the scale, for the older form of rows without branches.</summary>
    internal static Sum WithoutScale(this Sum sum) => new(sum.Parts.Remove(ScaleKey));

    /// <summary>Merges two sums, keeping the newest of each part.</summary>
    internal static Sum Join(Sum first, Sum second)
    {
        var parts = first.Parts;
        foreach (var (key, part) in second.Parts)
        {
            if (!parts.TryGetValue(key, out var existing) || IsNewer(part, existing))
            {
                parts = parts.SetItem(key, part);
            }
        }

        return new Sum(parts);
    }

    /// <summary>Returns a copy with a default as its base. A concurrent assignment wins over that.</summary>
    internal static Sum WithDefaultBase(this Sum sum, ReadOnlySpan<byte> number) =>
        sum.WithBase(DefaultBaseVersion, number);

    /// <summary>Adds an amount to the writer's own part.</summary>
    internal static Sum Plus(this Sum sum, ReadOnlySpan<byte> amount, in Stamp stamp)
    {
        var ownAmount = sum.Parts.TryGetValue(stamp.Origin, out var own) ? own.Part : "0";
        // An amount with more decimal places widens the recorded scale.
        if (sum.Scale() is { } scale && ScaleOf(amount) > scale)
        {
            sum = sum.WithScale(ScaleOf(amount), stamp);
        }

        var newAmount = Encoding.ASCII.GetString(Sum.Add(Encoding.ASCII.GetBytes(ownAmount), amount));
        return new Sum(sum.Parts.SetItem(stamp.Origin, (stamp.Number, newAmount)));
    }

    /// <summary>
    /// Starts a writer's part again from 0, unless it has an amount that still counts. Another site may have an earlier
    /// part of this writer, and cancel it, although this sum has forgotten it.
    /// </summary>
    /// <remarks>
    /// Example: a deleted row had {A: 5}, and only A has forgotten that. Both sites create the row again and add 1. B
    /// writes {A: 5, ~A: -5, B: 1}, so a plain {A: 1} would merge to -3. With {A: 1, ~A: 0}, it merges to 2.
    /// </remarks>
    internal static Sum Restarted(this Sum sum, in Stamp stamp)
    {
        // This version is above that of any earlier cancellation, and below that of one which cancels the new part.
        var version = stamp.Number - 1;
        var keepsPart =
            sum.Parts.TryGetValue(stamp.Origin, out var own)
            && (own.Number >= version || sum.Counts(Stamp.At(own.Number, stamp.Origin)));
        return keepsPart
            ? sum
            : new Sum(sum.Parts.Remove(stamp.Origin).SetItem(CancellationKeyOf(stamp.Origin), (version, "0")));
    }

    /// <summary>Whether a writer's part includes a write, cancelled or not.</summary>
    internal static bool Has(this Sum sum, in Stamp write) =>
        sum.Parts.TryGetValue(write.Origin, out var part) && part.Number >= write.Number;

    /// <summary>Whether a writer's part is as a write left it, and is not cancelled.</summary>
    internal static bool Counts(this Sum sum, in Stamp write) =>
        sum.Parts.GetValueOrDefault(write.Origin).Number == write.Number
        && sum.Parts.GetValueOrDefault(CancellationKeyOf(write.Origin)).Number < write.Number;

    /// <summary>Returns a copy that knows nothing of a writer.</summary>
    internal static Sum Without(this Sum sum, ulong origin) =>
        new(sum.Parts.Remove(origin).Remove(CancellationKeyOf(origin)));

    /// <summary>Cancels all that a writer has added.</summary>
    /// <remarks>
    /// A cancellation has the version of the part that it cancels. So if one writer cancels B's 3, and another B's
    /// later 5, the merge keeps -5.
    /// </remarks>
    internal static Sum Cancelled(this Sum sum, ulong origin)
    {
        var (version, amount) = sum.Parts[origin];
        var negated = Encoding.ASCII.GetString(Sum.Negative(Encoding.ASCII.GetBytes(amount)));
        return new Sum(sum.Parts.SetItem(CancellationKeyOf(origin), (version, negated)));
    }

    /// <summary>Resets the sum to 0 by cancelling all its parts.</summary>
    /// <param name="writers">A version vector with all writers of the sum. It tells their keys from the others.</param>
    internal static Sum Cleared(this Sum sum, VersionVector writers)
    {
        var cleared = sum.Parts.Keys.Where(writers.HasOrigin).Aggregate(sum, Cancelled);

        // A base is overwritten with 0, as by a default. That beats the old base, but not a later assignment.
        return cleared.Parts.ContainsKey(BaseKey) ? cleared.WithDefaultBase("0"u8) : cleared;
    }

    /// <summary>
    /// Sets the sum to a value. Of concurrent assignments the latest wins, and concurrent additions are kept.
    /// </summary>
    internal static Sum Assigned(this Sum sum, ReadOnlySpan<byte> value, VersionVector writers, in Stamp stamp) =>
        sum.Cleared(writers).WithBase(VersionOf(stamp), value);

    private static ulong CancellationKeyOf(ulong origin) => ~origin;

    // The higher version wins, and the greater text breaks a tie.
    private static bool IsNewer((long Number, string Part) part, (long Number, string Part) existing) =>
        part.Number != existing.Number
            ? part.Number > existing.Number
            : string.CompareOrdinal(part.Part, existing.Part) > 0;

    // The version of a base or a scale: the write's time, with some bits of its origin to break ties.
    private static long VersionOf(in Stamp stamp) =>
        (stamp.Time << WriterBits) | (long)(stamp.Origin % (1 << WriterBits));

    /// <summary>How many digits follow the point in a number without an exponent.</summary>
    private static int DecimalsOf(ReadOnlySpan<byte> number) =>
        number.IndexOf((byte)'.') is >= 0 and var point ? number.Length - point - 1 : 0;

    // The decimal places of any number.
    private static int ScaleOf(ReadOnlySpan<byte> number) => DecimalsOf(WithoutExponent(number));

    // Adding a number to 0 removes its exponent: 15e-1 becomes 1.5.
    private static byte[] WithoutExponent(ReadOnlySpan<byte> number) => Sum.Add("0"u8, number);

    // How many decimal places the sum is recorded to show; null if nothing is recorded.
    private static int? Scale(this Sum sum) =>
        sum.Parts.TryGetValue(ScaleKey, out var zero) ? ScaleOf(Encoding.ASCII.GetBytes(zero.Part)) : null;

    private static Sum WithScale(this Sum sum, int scale, in Stamp stamp)
    {
        var zero = scale == 0 ? "0" : "0." + new string('0', scale);
        return new Sum(sum.Parts.SetItem(ScaleKey, (VersionOf(stamp), zero)));
    }

    private static Sum WithBase(this Sum sum, long version, ReadOnlySpan<byte> value)
    {
        // The version always rises, so that the new base wins a merge with the old one.
        var newVersion = Math.Max(version, sum.Parts.GetValueOrDefault(BaseKey).Number + 1);
        var amount = Encoding.ASCII.GetString(WithoutExponent(value));
        return new Sum(sum.Parts.SetItem(BaseKey, (newVersion, amount)));
    }
}
