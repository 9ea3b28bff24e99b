using System.Security.Cryptography;
using System.Text;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// The tokens of <c>--admin-token-file</c>, which may do everything, whatever state the cluster is in. All nodes have
/// the same file, because they authenticate to each other with its first token. To rotate a token, list both the old
/// and the new one for a while.
/// </summary>
internal sealed partial class AdminTokens
{
    /// <summary>The minimum length of a token. A shorter one could be guessed.</summary>
    public const int MinLength = 20;

    private readonly WatchedFiles<TokenSet> _files;

    private AdminTokens(WatchedFiles<TokenSet> files) => _files = files;

    /// <summary>Reads the file, and reads it again when it changes.</summary>
    /// <param name="log">
    /// Gets a warning if the file later becomes invalid. Tokens that it no longer has are withdrawn even then.
    /// </param>
    /// <exception cref="InvalidDataException">The file's content is invalid.</exception>
    /// <exception cref="IOException">It can't be read.</exception>
    /// <exception cref="UnauthorizedAccessException">It may not be read.</exception>
    public static AdminTokens Open(string file, TimeProvider time, ILogger log)
    {
        // The constructor of WatchedFiles reads the file at once. Only that read, at startup, sees true here.
        var isFirst = true;
        var files = new WatchedFiles<TokenSet>(
            [file],
            contents => TokenSet.Read(file, contents[0], isFirst, log),
            time,
            log
        )
        {
            // While the file is missing or has no valid token, no token is accepted, not even the earlier ones.
            Fallback = why =>
            {
                LogWithdrawn(log, why);
                return TokenSet.None;
            },
        };
        isFirst = false;
        return new AdminTokens(files);
    }

    /// <summary>Reads a read replica's <c>--join-token-file</c>, whose token makes nobody an administrator.</summary>
    public static AdminTokens OpenToPresent(string file, TimeProvider time, ILogger log) =>
        new(
            new WatchedFiles<TokenSet>(
                [file],
                contents => TokenSet.Read(file, contents[0], isFirst: true, log) with { Hashes = [] },
                time,
                log
            )
        )
        {
            IsJoinToken = true,
        };

    public bool IsJoinToken { get; private init; }

    /// <summary>The token that this node presents to other nodes.</summary>
    public string NodeToken => _files.Current.First;

    /// <summary>The number of different tokens.</summary>
    public int Count => _files.Current.Hashes.Length;

    public bool IsRotating => _files.Contains(RotationMark.OfToken);

    /// <summary>
    /// Whether a token is in the file. The comparison takes constant time, so it does not reveal how much of a token is
    /// right.
    /// </summary>
    public bool Has(string token)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(token));
        var has = false;
        foreach (var known in _files.Current.Hashes)
        {
            has |= CryptographicOperations.FixedTimeEquals(known, hash);
        }

        return has;
    }

    [LoggerMessage(1806, LogLevel.Warning, "{Reason}; that line is skipped")]
    private static partial void LogSkipped(ILogger log, string reason);

    [LoggerMessage(
        1807,
        LogLevel.Warning,
        "the administrators' tokens are withdrawn, and other nodes reject this node: {Reason}"
    )]
    private static partial void LogWithdrawn(ILogger log, string reason);

    private sealed record TokenSet(string First, byte[][] Hashes)
    {
        /// <summary>Accepts no token. Its own token is a placeholder, which other nodes reject.</summary>
        public static TokenSet None { get; } = new("withdrawn", []);

        /// <summary>
        /// Parses the file. An invalid line is an error at startup. Later it is skipped, so that changes to the other
        /// lines take effect.
        /// </summary>
        public static TokenSet Read(string file, byte[] content, bool isFirst, ILogger log)
        {
            string text;
            try
            {
                text = TextFile.Decode(content, file);
            }
            catch (IOException unmarked)
            {
                // The content is at fault and not the disk, so the earlier tokens must not stay valid.
                throw new InvalidDataException(unmarked.Message, unmarked);
            }

            var tokens = new List<string>();
            foreach (var (number, token) in TokenLines.Of(text))
            {
                if (token.Length >= MinLength && !token.AsSpan().ContainsAnyExceptInRange('!', '~'))
                {
                    tokens.Add(token);
                    continue;
                }

                // Never include the line's content, because the message is logged.
                var error =
                    $"{file} holds no token in line {number}: {MinLength} characters or more of ASCII are "
                    + "expected, without spaces. A comment begins with #";
                if (isFirst)
                {
                    throw new InvalidDataException(error);
                }

                LogSkipped(log, error);
            }

            return tokens.Count > 0
                ? new TokenSet(
                    tokens[0],
                    [.. tokens.Distinct().Select(token => SHA256.HashData(Encoding.UTF8.GetBytes(token)))]
                )
                : throw new InvalidDataException(
                    $"{file} holds no token: one per line is expected, such as the output of 'openssl rand -hex 32'"
                        + DescribeLikelyToken(text)
                );
        }

        /// <summary>
        /// Describes the comment line that was most likely meant as a token, for the error message: the one with the
        /// longest word.
        /// </summary>
        private static string DescribeLikelyToken(string text)
        {
            var lines = text.ReplaceLineEndings("\n").Split('\n');
            var longest = lines
                .Where(line => line.Any(char.IsLetterOrDigit) && !TokenLines.Of(line).Any())
                .MaxBy(line => line.Split(' ').Max(word => word.Length));
            return longest is null
                ? ""
                : $". Line {Array.IndexOf(lines, longest) + 1} counts as a comment, because it begins with "
                    + $"'{longest.Trim().TrimStart('\uFEFF')[0]}'";
        }
    }
}
