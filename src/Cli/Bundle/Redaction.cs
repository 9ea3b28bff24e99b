using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>Removes secrets from the options and logs that go into a support bundle.</summary>
internal static partial class Redaction
{
    internal const string Hidden = "(hidden)";

    /// <summary>
    /// Hides the values of options whose names suggest a secret, and redacts the other values as text.
    /// </summary>
    internal static IReadOnlyDictionary<string, string> Of(IReadOnlyDictionary<string, string> options) =>
        options.ToDictionary(
            option => option.Key,
            option => Secret().IsMatch(option.Key) ? Hidden : Of(option.Value),
            StringComparer.Ordinal
        );

    /// <summary>
    /// Hides values assigned to secret-like names, credentials in URLs, bearer tokens and private keys.
    /// </summary>
    internal static string Of(string text)
    {
        // Secrets of several words come first, because Assigned would take only the first word for the value.
        text = PrivateKey().Replace(text, Hidden);
        text = Bearer().Replace(text, $"$1 {Hidden}");
        text = Assigned().Replace(text, $"$1{Hidden}");
        return UserInfo().Replace(text, $"$1{Hidden}@");
    }

    /// <summary>Matches an option's name that has a word such as "token" or "key" between its hyphens.</summary>
    [GeneratedRegex(
        @"(^|-)(token|password|passphrase|secret|credential|auth|private|key)s?($|-)",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex Secret();

    /// <summary>
    /// Matches <c>password=abc</c> or <c>"token": "abc"</c>. Group 1 is the part before the value, which stays. A value
    /// in quotes ends at its closing quote or with the line. The quotes may be escaped, as within a JSON string.
    /// An unquoted "Bearer" is left to <see cref="Bearer"/>, because the secret is the word after it.
    /// </summary>
    [GeneratedRegex(
        @"((?:token|password|passphrase|secret|credentials?|authorization|(?:api|access|private|tls)[-_]?key)"
            + @"(?:\\?[""'])?\s*[:=]\s*(?>(?<quote>\\?[""'])?))"
            + @"(?(quote)(?:(?!\k<quote>)(?:\\{3}[""']|\\.|.))+|(?!bearer\b)[^\s""',;]+)",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex Assigned();

    /// <summary>Matches <c>https://user:password@</c>. Group 1 is the scheme, which stays.</summary>
    [GeneratedRegex(@"([a-z][a-z0-9+.-]*://)[^/\s""']+@", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex UserInfo();

    /// <summary>Matches <c>Bearer TOKEN</c> or <c>Basic CREDENTIALS</c>. Group 1 is the first word.</summary>
    [GeneratedRegex(
        @"\b(bearer|basic)\s+[A-Za-z0-9._~+/=-]{6,}",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex Bearer();

    /// <summary>Matches a private key in PEM, up to the end of the text if it is cut off.</summary>
    [GeneratedRegex(
        @"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(-----END [A-Z ]*PRIVATE KEY-----|$)",
        RegexOptions.Singleline | RegexOptions.CultureInvariant
    )]
    private static partial Regex PrivateKey();
}
