using System.CommandLine;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

internal sealed class GlobalOptions
{
    private static readonly TimeSpan _minConnectTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The content of each pipe that was read, for the command's next client.</summary>
    private readonly Dictionary<string, byte[]> _pipes = [];

    /// <summary>Every client with <see cref="ClientOptions"/> reports its writes to this.</summary>
    internal EarlierSteps Steps { get; } = new();

    internal Option<string?> Endpoints { get; } =
        new("--endpoints", "-e")
        {
            Description =
                "Base URLs of the nodes, comma separated. Default: RAFT_ENDPOINTS, "
                + "the context's, or ports 8001 to 8003 of this machine, which 'raftctl up' uses.",
            HelpName = "urls",
            Recursive = true,
        };

    internal Option<string?> Context { get; } =
        new("--context")
        {
            Description = "The saved context to use. Default: RAFT_CONTEXT, or the one of 'raftctl context use'.",
            HelpName = "name",
            Recursive = true,
        };

    internal Option<string?> TokenFile { get; } =
        new("--token-file")
        {
            Description =
                "The file with the token, if the nodes require one. Default: RAFT_TOKEN_FILE, "
                + "or the token in RAFT_TOKEN.",
            HelpName = "file",
            Recursive = true,
        };

    internal Option<string?> Authorities { get; } =
        new("--ca")
        {
            Description =
                "The file with the CAs that signed the nodes' certificates (PEM). Default: RAFT_CA, "
                + "or the CAs that this machine trusts.",
            HelpName = "file",
            Recursive = true,
        };

    internal Option<string?> Certificate { get; } =
        new("--cert")
        {
            Description =
                "The file with your client certificate (PEM), if the nodes authenticate "
                + "clients by certificate. Default: RAFT_CERT.",
            HelpName = "file",
            Recursive = true,
        };

    internal Option<string?> Key { get; } =
        new("--cert-key")
        {
            Description =
                "The file with the client certificate's private key (PEM). Default: "
                + "RAFT_CERT_KEY, or the certificate file.",
            HelpName = "file",
            Recursive = true,
        };

    internal Option<string?> SessionFile { get; } =
        new("--session-file")
        {
            Description =
                "The file that stores the session token between commands, so that they read their "
                + "own writes, also across sites. Default: RAFT_SESSION_FILE.",
            HelpName = "file",
            Recursive = true,
        };

    internal Option<string?> ReadFrom { get; } =
        new("--read-from")
        {
            Description = "Which nodes serve reads and watches: leader, nearest or listed. Default: RAFT_READ_FROM.",
            HelpName = "nodes",
            Recursive = true,
        };

    internal Option<bool> HedgeWrites { get; } =
        new("--hedge-writes")
        {
            Description = "Behind a load balancer, sends a write again if its response is slow.",
            Recursive = true,
        };

    internal Option<bool> Json { get; } =
        new("--json") { Description = "Prints JSON, for programs.", Recursive = true };

    internal Option<TimeSpan> Timeout { get; } =
        new("--timeout")
        {
            Description = "How long to keep trying, such as 500ms, 10s or 1m.",
            HelpName = "time",
            Recursive = true,
            CustomParser = Durations.Parse,
            DefaultValueFactory = _ => TimeSpan.FromSeconds(10),
        };

    /// <summary>
    /// Builds the client's options from flags, variables and the context, in that order. For a client of another site,
    /// <paramref name="tokenFile"/> and <paramref name="caFile"/> replace the global options.
    /// </summary>
    /// <exception cref="IOException">The token file or the CA file can't be read, or is invalid.</exception>
    /// <exception cref="ArgumentException">The token can't be sent in a header, or an option is invalid.</exception>
    internal RaftClusterOptions ClientOptions(
        ParseResult parsed,
        Terminal terminal,
        Target target,
        string? tokenFile = null,
        string? caFile = null
    )
    {
        var (endpoints, saved) = target;
        var authorities = FileOf(caFile ?? parsed.GetValue(Authorities) ?? terminal.Variable("RAFT_CA") ?? saved?.Ca);
        var certificate = parsed.GetValue(Certificate) ?? terminal.Variable("RAFT_CERT");
        // Another certificate names another caller: the context's key does not fit it, and its token would override it.
        var identity = certificate is null ? saved : null;
        var (token, file) = TokenOf(tokenFile ?? parsed.GetValue(TokenFile), identity?.TokenFile, terminal);
        var options = new RaftClusterOptions
        {
            Token = token,
            // Reread the file, because a lock may be held for months while tokens rotate.
            TokenFile = _pipes.ContainsKey(file) ? null : FileOf(file),
            Authorities = authorities is null ? null : ReadAuthorities(authorities, terminal, Read(authorities)),
            CertificateFile = FileOf(certificate ?? saved?.Cert),
            KeyFile = FileOf(parsed.GetValue(Key) ?? terminal.Variable("RAFT_CERT_KEY") ?? identity?.CertKey),
            Time = terminal.Time,
            OnWrite = Steps.Record,
            Endpoints = endpoints,
            HedgeWrites = parsed.GetValue(HedgeWrites),
            ReadFrom = (parsed.GetValue(ReadFrom) ?? terminal.Environment("RAFT_READ_FROM"))?.ToLowerInvariant() switch
            {
                null or "" => null,
                "leader" => Client.ReadFrom.Leader,
                "nearest" => Client.ReadFrom.Nearest,
                "listed" => Client.ReadFrom.Listed,
                var other => throw new ArgumentException(
                    $"--read-from (RAFT_READ_FROM) must be leader, nearest or listed, not '{other}'."
                ),
            },
        };
        // Only an explicit timeout interrupts a transfer that is making progress.
        return parsed.GetResult(Timeout) is { Implicit: false }
            ? options with
            {
                Patience = parsed.GetValue(Timeout),
                ConnectTimeout = ConnectTimeout(parsed, endpoints.Length),
            }
            : options;
    }

    /// <summary>
    /// How long one attempt to connect may take. An explicit timeout is shared among the endpoints, so that a silent
    /// one leaves time for the others. A single endpoint shares it with the leader's address.
    /// </summary>
    internal TimeSpan ConnectTimeout(ParseResult parsed, int endpoints)
    {
        var share = parsed.GetResult(Timeout) is { Implicit: false }
            ? parsed.GetValue(Timeout) / Math.Max(2, endpoints)
            : TimeSpan.Zero;
        return share > _minConnectTimeout ? share : _minConnectTimeout;
    }

    /// <summary>
    /// Finds the token: in the file that the command line names, in RAFT_TOKEN_FILE, in RAFT_TOKEN, or else in the
    /// context's file.
    /// </summary>
    /// <returns>The token, or null for none; and its file, which is empty if it has none.</returns>
    private (string? Token, string File) TokenOf(string? specifiedFile, string? savedFile, Terminal terminal)
    {
        var file = specifiedFile ?? terminal.Environment("RAFT_TOKEN_FILE") ?? "";
        var environmentToken = terminal.Environment("RAFT_TOKEN");
        if (file.Length == 0)
        {
            var fromVariable = Token("RAFT_TOKEN", environmentToken, terminal);
            return fromVariable is null && specifiedFile is null && savedFile is not null
                ? (ReadToken(savedFile, terminal), savedFile)
                : (fromVariable, file);
        }

        // Warn if both variables are set and disagree. A file on the command line overrides them on purpose.
        var token = ReadToken(file, terminal);
        if (specifiedFile is null && !string.IsNullOrWhiteSpace(environmentToken) && environmentToken.Trim() != token)
        {
            terminal.Error.WriteLine(
                $"raftctl: RAFT_TOKEN is ignored, because RAFT_TOKEN_FILE names {file}. Unset one of them."
            );
        }

        return (token, file);
    }

    private static string? FileOf(string? specified) => string.IsNullOrEmpty(specified) ? null : specified;

    private byte[] Read(string file)
    {
        if (_pipes.TryGetValue(file, out var content))
        {
            return content;
        }

        content = TextFile.ReadBytes(file, out var isPipe);
        return isPipe ? _pipes[file] = content : content;
    }

    /// <summary>Reads the first line that is not a comment. A node's token file may have more lines.</summary>
    internal string ReadToken(string file, Terminal terminal) =>
        Token(file, TokenLines.Of(TextFile.Decode(Read(file), file)).FirstOrDefault().Text, terminal)
        ?? throw new IOException($"{file} contains no token.");

    /// <summary>
    /// Validates a token, and trims the line breaks and byte-order marks that files and shells leave around it.
    /// </summary>
    /// <returns>The token; null if the text is empty.</returns>
    private static string? Token(string source, string? text, Terminal terminal)
    {
        var token = text?.Trim().Trim('\uFEFF').Trim();
        if (token is ['"', .., '"'] or ['\'', .., '\''])
        {
            // Docker's env files keep the quotes, whereas shells remove them.
            terminal.Error.WriteLine(
                $"raftctl: the token in {source} is enclosed in quotes, which are treated as part of the token."
            );
        }

        if (string.IsNullOrEmpty(token))
        {
            return null;
        }

        if (token.AsSpan().ContainsAnyExceptInRange('!', '~'))
        {
            throw new ArgumentException(
                $"{source} contains no valid token: a token must be printable ASCII, without spaces or line breaks."
            );
        }

        return token;
    }

    /// <summary>The CAs of a file.</summary>
    /// <exception cref="IOException">It can't be read, or holds none.</exception>
    internal static X509Certificate2Collection ReadAuthorities(string file, Terminal terminal, byte[]? content = null)
    {
        var read = PemFile.Read(content ?? TextFile.ReadBytes(file));
        if (read.Certificates.Count == 0)
        {
            throw new IOException(
                $"{file} contains no readable certificate{(read.Unreadable is [var error, ..] ? $": {error}" : "")}."
            );
        }

        foreach (var unreadable in read.Unreadable)
        {
            terminal.Error.WriteLine($"raftctl: {file}: {unreadable}; the other certificates are used.");
        }

        return read.Certificates;
    }
}
