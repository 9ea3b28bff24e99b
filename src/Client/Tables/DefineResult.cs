namespace RaftCluster.Client;

/// <summary>The result of defining a table.</summary>
public abstract record DefineResult
{
    private DefineResult() { }

    /// <summary>Whether this is the stored response to an earlier attempt with the same idempotency key.</summary>
    public bool Replayed { get; init; }

    /// <summary>The table is defined.</summary>
    /// <param name="Revision">The revision of its definition.</param>
    /// <param name="Created">Whether the table is new.</param>
    public sealed record Defined(long Revision, bool Created) : DefineResult
    {
        /// <summary>
        /// The settings in which the table differs from the definition, because it kept its own: <c>sites</c>,
        /// <c>maxRows</c>, <c>leaderless.w</c> and so on. Empty when the table is as the definition says.
        /// </summary>
        public IReadOnlyList<string> Kept { get; init; } = [];

        /// <summary>The node's warnings about effects of the definition that you may not expect.</summary>
        public IReadOnlyList<string> Warnings { get; init; } = [];

        /// <summary>
        /// Compares the outcome. <see cref="Kept"/> and <see cref="Warnings"/> are left out, because lists would be
        /// compared by reference.
        /// </summary>
        /// <param name="other">Another result.</param>
        public bool Equals(Defined? other) =>
            other is not null && (Revision, Created, Replayed) == (other.Revision, other.Created, other.Replayed);

        /// <inheritdoc/>
        public override int GetHashCode() => HashCode.Combine(Revision, Created, Replayed);
    }

    /// <summary>The precondition does not hold: nothing changed.</summary>
    /// <param name="CurrentRevision">The revision of the definition; null when there is no such table.</param>
    public sealed record Refused(long? CurrentRevision) : DefineResult;
}

internal sealed record DefinedBody(long Revision, string[]? Kept = null, string[]? Warnings = null);
