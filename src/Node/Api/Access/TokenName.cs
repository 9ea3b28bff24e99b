using System.Buffers;

namespace RaftCluster.Node.Api;

/// <summary>The names of tokens. They include usual common names of certificates, as <c>system:master</c>.</summary>
internal static class TokenName
{
    public const string Form = "1 to 64 letters, digits, '-', '_', '.', ':' or '@'";

    private static readonly SearchValues<char> _allowed = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.:@"
    );

    public static bool IsValid(ReadOnlySpan<char> text) =>
        text.Length is >= 1 and <= 64 && !text.ContainsAnyExcept(_allowed);
}
