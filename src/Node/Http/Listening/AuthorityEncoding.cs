using System.Text;
using System.Text.RegularExpressions;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Decodes HTTP/2's <c>:authority</c>, and replaces one that is no host by <see cref="Placeholder"/>. etcd ignores the
/// field, so its clients put URLs and lists of addresses there. Kestrel would reset their streams, and decoding is the
/// only step before that check which it lets a program supply.
/// </summary>
internal sealed partial class AuthorityEncoding : Encoding
{
    /// <summary>A name that never resolves (RFC 6761), so that no guard takes it for one of the node's own.</summary>
    private const string Placeholder = "authority.invalid";

    public static AuthorityEncoding Instance { get; } = new();

    public override int GetCharCount(byte[] bytes, int index, int count) => Decode(bytes, index, count).Length;

    public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex)
    {
        var host = Decode(bytes, byteIndex, byteCount);
        host.CopyTo(chars.AsSpan(charIndex));
        return host.Length;
    }

    public override int GetMaxCharCount(int byteCount) => Math.Max(byteCount, Placeholder.Length);

    public override int GetByteCount(char[] chars, int index, int count) => throw new NotSupportedException();

    public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
        throw new NotSupportedException();

    public override int GetMaxByteCount(int charCount) => throw new NotSupportedException();

    private static string Decode(byte[] bytes, int index, int count) =>
        Latin1.GetString(bytes, index, count) is var text && HostAndPort().IsMatch(text) ? text : Placeholder;

    /// <summary>What Kestrel accepts.</summary>
    [GeneratedRegex(@"^(\[[0-9A-Fa-f:.]{3,}\]|[A-Za-z0-9!$&'()._~-]+)(:[0-9]+)?\z")]
    private static partial Regex HostAndPort();
}
