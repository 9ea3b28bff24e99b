using System.Globalization;

namespace RaftCluster.Client;

/// <summary>
/// How many replicas of a table without a leader a request must reach: a number, <see cref="Majority"/> or
/// <see cref="All"/>.
/// </summary>
public readonly record struct Quorum
{
    // Null means a majority, so that the default value of this type is Majority.
    private readonly string? _text;

    private Quorum(string text) => _text = text;

    /// <summary>More than half of the voters.</summary>
    public static Quorum Majority => default;

    /// <summary>Every voter.</summary>
    public static Quorum All { get; } = new("all");

    /// <inheritdoc cref="FromInt32"/>
    public static implicit operator Quorum(int copies) => FromInt32(copies);

    /// <summary>Creates a quorum of a fixed number of replicas.</summary>
    /// <exception cref="ArgumentOutOfRangeException">It is below 1.</exception>
    public static Quorum FromInt32(int copies)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(copies, 1);
        return new Quorum(copies.ToString(CultureInfo.InvariantCulture));
    }

    /// <summary>Returns the quorum as it is written in a request.</summary>
    public override string ToString() => _text ?? "majority";
}

/// <summary>How many replicas of a table without a leader had a write on disk when it was acknowledged.</summary>
/// <param name="Having">The number of replicas that had the write.</param>
/// <param name="Total">The total number of replicas.</param>
public readonly record struct CopyCount(int Having, int Total)
{
    /// <summary>
    /// For a placed table: how many of them are other members that hold the write for an unreachable replica.
    /// </summary>
    public int StandIns { get; init; }

    /// <summary>The count as <c>Raft-Copies</c> has it, as 2/3.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Having}/{Total}");

    /// <summary>Parses a <c>Raft-Copies</c> header, such as <c>2/3</c>; null if it is missing or malformed.</summary>
    internal static CopyCount? Read(string? header, long? standIns = null) =>
        header?.Split('/') is [var first, var second]
        && int.TryParse(first, CultureInfo.InvariantCulture, out var having)
        && int.TryParse(second, CultureInfo.InvariantCulture, out var total)
            ? new CopyCount(having, total) { StandIns = int.CreateSaturating(standIns ?? 0) }
            : null;
}
