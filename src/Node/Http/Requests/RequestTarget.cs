namespace RaftCluster.Node.Http;

/// <summary>
/// The request's raw target, split into path and query. Kestrel's own path can't be used for keys: it has resolved dot
/// segments and decoded some escapes, so that two keys could become one.
/// </summary>
/// <param name="Path">The path, still percent-encoded.</param>
/// <param name="Query">The part after the question mark, still percent-encoded.</param>
internal readonly record struct RequestTarget(string Path, string Query)
{
    /// <summary>
    /// Splits a target such as <c>/path?query</c>, or <c>http://host/path?query</c> as a proxy may send it.
    /// </summary>
    public static RequestTarget Of(string raw)
    {
        if (raw.Length > 0 && raw[0] != '/' && raw.IndexOf("://", StringComparison.Ordinal) is > 0 and var scheme)
        {
            // Cut off the scheme and the host. A missing path becomes "/".
            var root = raw.IndexOfAny(['/', '?'], scheme + "://".Length);
            if (root < 0)
            {
                raw = "/";
            }
            else
            {
                raw = raw[root] == '?' ? "/" + raw[root..] : raw[root..];
            }
        }

        // A fragment does not belong in a request, and is not meant as a part of the key.
        var end = raw.IndexOf('#', StringComparison.Ordinal);
        raw = end < 0 ? raw : raw[..end];

        // HTTP/2 lets text outside ASCII through, which could not be forwarded as it is.
        if (!System.Text.Ascii.IsValid(raw))
        {
            raw = string.Concat(
                raw.EnumerateRunes()
                    .Select(static rune => rune.IsAscii ? rune.ToString() : Uri.EscapeDataString(rune.ToString()))
            );
        }

        var query = raw.IndexOf('?', StringComparison.Ordinal);
        return query < 0 ? new RequestTarget(raw, "") : new RequestTarget(raw[..query], raw[(query + 1)..]);
    }
}
