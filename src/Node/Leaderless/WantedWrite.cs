namespace RaftCluster.Node.Leaderless;

/// <summary>What a step does to a merged row.</summary>
internal enum StepKind
{
    /// <summary>Merges JSON into the row.</summary>
    Patch,

    /// <summary>Adds to a sum.</summary>
    Add,

    /// <summary>Adds an element to a set.</summary>
    AddElement,

    /// <summary>Removes an element from a set.</summary>
    RemoveElement,
}

/// <summary>A change of a part of a merged row.</summary>
/// <param name="Kind">What it does.</param>
/// <param name="Column">To which column; empty for a patch.</param>
/// <param name="Json">The patch, the amount or the element.</param>
internal readonly record struct RowStep(StepKind Kind, string Column, ReadOnlyMemory<byte> Json);

/// <summary>What a client wants of a row. Without a value and without steps it removes the row.</summary>
internal sealed record WantedWrite
{
    private const long PerItem = 24;

    /// <summary>The whole row as it is kept.</summary>
    public ReadOnlyMemory<byte>? Value { get; init; }

    /// <summary>The changes of a merged row, which happen together.</summary>
    public IReadOnlyList<RowStep>? Steps { get; init; }

    /// <summary>What <see cref="Steps"/> make a missing row of; null when they need a row.</summary>
    public ReadOnlyMemory<byte>? Defaults { get; init; }

    /// <summary>The most bytes to which <see cref="Steps"/> may bring the row.</summary>
    public int LongestValue { get; init; } = int.MaxValue;

    /// <summary>
    /// How long the row is to be there; 0 for ever. With null, steps keep its expiry, and the table decides for the
    /// rest.
    /// </summary>
    public long? TtlMs { get; init; }

    /// <summary>The context of what the writer was shown; null when it does not say.</summary>
    public string? Context { get; init; }

    /// <summary>What the client knows of earlier attempts; null when it says nothing.</summary>
    public Repetition? Repetition { get; init; }

    /// <summary>Cancelled when the client has given this attempt up, and may have repeated it elsewhere.</summary>
    public CancellationToken Abandoned { get; init; }

    /// <summary>The timestamp at which it reached this node, if it has waited for a turn since.</summary>
    public long? ArrivedAt { get; init; }

    /// <summary>The bytes of its value or steps.</summary>
    public long Length => Value?.Length ?? Steps?.Sum(static step => (long)step.Json.Length) ?? 0;

    /// <summary>Whether all members know merged rows with branches.</summary>
    public bool MayBranch { get; init; }

    /// <summary>Whether it removes the row.</summary>
    public bool IsDelete => Value is null && Steps is null;

    /// <summary>About how many bytes it may add to a merged record, which has a stamp beside each element.</summary>
    public long MergedLength => LengthOf(Value ?? default) + (Steps?.Sum(static step => LengthOf(step.Json)) ?? 0);

    private static long LengthOf(ReadOnlyMemory<byte> json) => json.Length + (PerItem * json.Span.Count((byte)','));
}
