using System.Globalization;

namespace RaftCluster.Client;

/// <summary>
/// A condition that a row must meet for a write to be applied. A row's ETag is the revision of its last change.
/// </summary>
public readonly record struct Precondition
{
    private Precondition(string header, string value)
    {
        Header = header;
        Value = value;
    }

    /// <summary>No condition.</summary>
    public static Precondition None => default;

    /// <summary>The row must exist: <c>If-Match: *</c>.</summary>
    public static Precondition Exists => new("If-Match", "*");

    /// <summary>The row must not exist: <c>If-None-Match: *</c>.</summary>
    public static Precondition Absent => new("If-None-Match", "*");

    internal string? Header { get; }

    internal string? Value { get; }

    internal bool NamesRevision => Header == "If-Match" && Value != "*";

    /// <summary>The row must have last changed at this revision: <c>If-Match: "N"</c>.</summary>
    /// <param name="revision">The revision, 1 or more.</param>
    public static Precondition AtRevision(long revision) => new("If-Match", Tag(revision));

    /// <summary>The row must be absent, or have last changed at another revision: <c>If-None-Match: "N"</c>.</summary>
    /// <param name="revision">The revision, 1 or more.</param>
    public static Precondition NotAtRevision(long revision) => new("If-None-Match", Tag(revision));

    /// <inheritdoc/>
    public override string ToString() => Header is null ? "none" : $"{Header}: {Value}";

    private static string Tag(long revision)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(revision);
        return string.Create(CultureInfo.InvariantCulture, $"\"{revision}\"");
    }
}
