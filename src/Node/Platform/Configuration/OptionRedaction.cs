namespace RaftCluster.Node.Platform.Configuration;

/// <summary>Hides secrets in the values of options, so that they can be displayed or logged.</summary>
public static class OptionRedaction
{
    public const string Hidden = "(hidden)";

    private static readonly string[] _secretWords =
    [
        "token",
        "password",
        "passphrase",
        "secret",
        "credential",
        "auth",
        "private",
    ];

    /// <summary>
    /// An option's value, or <see cref="Hidden"/> when its name says that it is, or leads to, a secret.
    /// </summary>
    /// <param name="name">The option's name, as on the command line without its dashes.</param>
    public static string Redact(string name, string value) =>
        name.Split('-')
            .Any(word =>
                word == "key" || Array.Exists(_secretWords, secret => word.StartsWith(secret, StringComparison.Ordinal))
            )
            ? Hidden
            : value;
}
