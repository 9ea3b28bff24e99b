using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace RaftCluster.Client;

/// <summary>
/// A fencing token, which identifies one grant of a lock. A write that carries it is applied only while that grant is
/// current, so a former holder that was presumed dead can't interfere with its successor.
/// </summary>
/// <param name="Lock">The lock's name.</param>
/// <param name="Number">The grant's number, which grows with every grant.</param>
public readonly record struct Fence(string Lock, long Number)
{
    /// <summary>
    /// The client that acquired the lock, and the session token of the grant; null for a fence that was parsed from
    /// text. That client sends the token with each fenced write. A cluster that was restored from a backup reuses fence
    /// numbers, but rejects the old token, so an old fence can't pass for a new one. It also sends such a write only
    /// as the user who acquired the lock.
    /// </summary>
    internal (SessionTracker Client, string? Session, CallOwner? Owner)? Grant { get; init; }

    /// <summary>Reads <c>name;N</c>.</summary>
    /// <param name="text">The text.</param>
    /// <exception cref="FormatException">The text is not a fence.</exception>
    public static Fence Parse(string text) =>
        TryParse(text, out var fence)
            ? fence
            : throw new FormatException($"'{text}' is not a fence; the format is name;N, where N is at least 1.");

    /// <summary>
    /// Tries to parse <c>name;N</c>. In the name, <c>, ; %</c> and characters not allowed in a header are
    /// percent-encoded.
    /// </summary>
    /// <param name="text">The text.</param>
    /// <param name="fence">The parsed fence.</param>
    /// <returns>Whether the text is a valid fence.</returns>
    public static bool TryParse([NotNullWhen(true)] string? text, out Fence fence)
    {
        fence = default;
        var separator = text?.IndexOf(';', StringComparison.Ordinal) ?? -1;
        if (
            separator < 1
            || !long.TryParse(
                text.AsSpan(separator + 1),
                NumberStyles.None,
                CultureInfo.InvariantCulture,
                out var number
            )
            || number < 1
        )
        {
            return false;
        }

        fence = new Fence(Uri.UnescapeDataString(text![..separator]), number);
        return true;
    }

    /// <summary>Whether both have the same lock and number.</summary>
    /// <param name="other">The other fence.</param>
    public bool Equals(Fence other) => Lock == other.Lock && Number == other.Number;

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Lock, Number);

    /// <summary>
    /// <c>name;N</c>, as the header <c>Raft-Fence</c> and the variable <c>RAFT_FENCE</c> hold it; empty for the default
    /// value, which is no fence.
    /// </summary>
    public override string ToString() =>
        Lock is { Length: > 0 } && Number > 0
            ? string.Create(CultureInfo.InvariantCulture, $"{KeyPath.Encode(Lock)};{Number}")
            : "";
}
