using System.Security.Authentication;
using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>A command's error as the user gets it: an exit code, a code for scripts, a message, and advice.</summary>
internal sealed record Failure(
    int ExitCode,
    string Code,
    string Message,
    string? Hint,
    Outcome Outcome = Outcome.NotApplied
)
{
    /// <summary>A failure that a command has found itself. Its outcome agrees with its exit code.</summary>
    internal static Failure Of(int exitCode, string code, string message, string? hint) =>
        new(
            exitCode,
            code,
            message,
            hint,
            exitCode is ExitCodes.OutcomeUnknown or ExitCodes.Interrupted or ExitCodes.LockLost
                ? Outcome.Unknown
                : Outcome.NotApplied
        );

    /// <summary>
    /// Maps an exception to a failure. Returns null for an unexpected exception, which indicates a bug.
    /// </summary>
    internal static Failure? Of(Exception exception) =>
        exception switch
        {
            EtcdException etcd => etcd.Failure,
            UnfinishedReplacementException unfinished => unfinished.Failure,
            InputStoppedException stopped => new(ExitCodes.Interrupted, "interrupted", stopped.Message, Hint: null),
            DeclinedException declined => new(ExitCodes.Interrupted, "declined", declined.Message, Hint: null),
            OperationCanceledException => new(
                ExitCodes.Interrupted,
                "interrupted",
                "interrupted",
                "A write that was in progress may have been applied.",
                Outcome.Unknown
            ),
            OutcomeUnknownException { Code: MemberRemoval.InProgressCode } begun => new(
                ExitCodes.OutcomeUnknown,
                MemberRemoval.InProgressCode,
                begun.Message,
                "The member's partitions keep moving. Repeat the command to finish the removal, or cancel it with "
                    + "'raftctl member set ID --weight N'.",
                Outcome.Unknown
            ),
            OutcomeUnknownException unknown => new(
                ExitCodes.OutcomeUnknown,
                unknown.Code ?? "outcome-unknown",
                unknown.Message,
                "Check whether it took effect before you repeat it.",
                Outcome.Unknown
            )
            {
                IsRetryUnsafe = unknown.Problem?.Field is "Idempotency-Repeat",
                Mismatch = OfMismatch(unknown),
            },
            LockHeldException held => new(
                ExitCodes.NotAcquired,
                "held",
                FirstLine(held.Message),
                "Use '--wait 1m' to wait for the lock."
            ),
            FencedException fenced => new(
                ExitCodes.PreconditionFailed,
                fenced.Code ?? "fenced",
                fenced.Message,
                "'raftctl lock status' shows the holder. Work that started under an earlier fence must stop."
            ),
            // Problem is a node's error response. If it is set, a node has responded but could not serve the request.
            // Otherwise no node was reached.
            ClusterUnavailableException { Problem: { } problem } unavailable => new(
                ExitCodes.Unavailable,
                unavailable.Code ?? "unavailable",
                unavailable.Message,
                UnavailableHint(problem)
            ),
            ClusterUnavailableException unreachable => new(
                ExitCodes.Unavailable,
                "unreachable",
                // The hint has this advice, with the name of the option.
                unreachable.Message.Replace(LocalTls.PlainPortAdvice, "", StringComparison.Ordinal),
                UnreachableHint(unreachable)
            ),
            RaftClusterException { Code: "compacted", Problem.OldestRevision: { } oldest } compacted => new(
                ExitCodes.Rejected,
                "compacted",
                compacted.Message,
                $"The oldest revision that can still be read is {oldest}."
            ),
            RaftClusterException { Code: "unauthenticated" or "forbidden" } denied => new(
                ExitCodes.Rejected,
                denied.Code!,
                denied.Message,
                "Give a token with --token-file, RAFT_TOKEN_FILE or RAFT_TOKEN; 'raftctl token create' makes one."
            ),
            RaftClusterException { Problem.Field: "Idempotency-Key", Outcome: Outcome.Applied } moved => new(
                ExitCodes.NotOnEveryDisk,
                moved.Code!,
                moved.Message,
                "The write was applied. Read the rows to see its results.",
                moved.Outcome
            ),
            RaftClusterException { Code: "durability-timeout", Outcome: Outcome.Applied } late => new(
                ExitCodes.NotOnEveryDisk,
                "durability-timeout",
                late.Message,
                // The row's home site has applied the write, and it has not been replicated here yet.
                late.Message.Contains(MatchedPhrases.AtSite, StringComparison.Ordinal)
                    ? "Don't write it again; 'raftctl site list' shows how far this site lags."
                    : "The write is applied, and on the disks of a majority; 'raftctl "
                        + "status' shows which voter lags or is down.",
                late.Outcome
            ),
            RaftClusterException { Problem: { Status: 400, Field: "Raft-Session" } } ended => new(
                ExitCodes.Rejected,
                ended.Code ?? "refused",
                ended.Message,
                "With --session-file or RAFT_SESSION_FILE, empty that file to start a new session.",
                ended.Outcome
            ),
            RaftClusterException { Problem.Status: 404 } absent => new(
                ExitCodes.NotFound,
                absent.Code ?? "absent",
                absent.Message,
                Hint: null,
                absent.Outcome
            ),
            RaftClusterException rejected => new(
                ExitCodes.Rejected,
                rejected.Code ?? "refused",
                rejected.Message,
                Hint: null,
                rejected.Outcome
            ),
            TooLargeException tooLarge => new(ExitCodes.Rejected, "too-large", tooLarge.Message, Hint: null),
            ArgumentException wrong => new(ExitCodes.Usage, "usage", FirstLine(wrong.Message), "See 'raftctl --help'."),
            InvalidDataException wrong => new(ExitCodes.Usage, "malformed", FirstLine(wrong.Message), Hint: null),
            IOException or UnauthorizedAccessException => new(
                ExitCodes.Local,
                "local",
                FirstLine(exception.Message),
                Hint: null
            ),
            _ => null,
        };

    /// <summary>
    /// The advice for an expired CA. It does not suggest <c>cert rotate</c>, which can't reach the nodes then.
    /// </summary>
    internal const string ExpiredAuthorityHint =
        "The nodes need a new CA and new certificates: see 'After the CA has expired' in docs/operate/security.md.";

    internal const string NoClusterHint =
        "Start a cluster with 'raftctl up', or name its nodes with --endpoints or RAFT_ENDPOINTS.";

    internal const string ExpiredCertificateHint =
        "Renew the certificate that has expired. The node loads the new files within seconds.";

    /// <summary>
    /// Returns advice for a port that responds with the wrong protocol or certificate; null for any other failure.
    /// </summary>
    /// <param name="unreachable">The failure.</param>
    /// <param name="addresses">The option that specified the addresses, for the advice.</param>
    /// <param name="authorities">The option that specifies the CAs, for the advice.</param>
    internal static string? OfMismatch(
        RaftClusterException unreachable,
        string addresses = "--endpoints",
        string authorities = "--ca or RAFT_CA"
    )
    {
        for (var cause = unreachable.InnerException; cause is not null; cause = cause.InnerException)
        {
            switch (cause)
            {
                case var _ when LocalTls.IsPlainPort(cause):
                    return $"If the nodes have no certificates, {addresses} must begin with http://.";
                case AuthenticationException rejected:
                    return CertificateHint(CertificateFaults.Read(rejected), addresses, authorities);
                case HttpIOException { HttpRequestError: HttpRequestError.ResponseEnded }
                    when unreachable.Endpoint?.Scheme == Uri.UriSchemeHttp:
                    return "That port closed the connection without a response, as a port with TLS or a node's "
                        + $"--peer port does. If the nodes have certificates, {addresses} must begin with https://.";
            }
        }

        return null;
    }

    private static string CertificateHint(CertificateFault fault, string addresses, string authorities) =>
        fault switch
        {
            CertificateFault.WrongName =>
                $"{addresses} must use a host name or IP address that is listed in the node's certificate.",
            CertificateFault.AuthorityExpired => ExpiredAuthorityHint,
            CertificateFault.Expired => ExpiredCertificateHint,
            CertificateFault.NotYetValid =>
                "Check the clocks of this machine and of the one that issued the certificate.",
            _ => $"Set {authorities} to the file of the CA that signs the nodes' certificates.",
        };

    /// <summary>Returns advice for when a node responded, but did not serve the request within the timeout.</summary>
    private static string UnavailableHint(Problem problem) =>
        problem switch
        {
            { Code: "rate-limited" } => "The caller has reached its limit. Try again later or with a longer --timeout; "
                + "'raftctl token set' changes a token's limits.",
            { Code: "backup-failed" } => "'raftctl doctor' checks the disks and replicas that a backup needs.",
            { Code: "index-not-ready" } => "'raftctl index list' shows the progress of the index build.",
            { Code: "not-home" } => "The write depends on another site; 'raftctl site list' shows the links.",
            { Code: "not-caught-up", Field: "force" } => "Try again when that site's link has caught up.",
            { Code: "not-caught-up", Detail: { } detail }
                when detail.Contains(MatchedPhrases.AtSite, StringComparison.Ordinal) =>
                "The session has seen writes that have not arrived from another site "
                    + "yet; 'raftctl site list' shows the links.",
            // Without the code rate-limited, the response is from something else, such as a proxy.
            { Status: 429 } => "There are too many requests. Try again later or with a longer --timeout.",
            _ => "A majority of the nodes must be running; 'raftctl status' shows which are.",
        };

    /// <summary>Returns advice for when no node could be reached.</summary>
    private static string UnreachableHint(ClusterUnavailableException unreachable)
    {
        for (var cause = unreachable.InnerException; cause is not null; cause = cause.InnerException)
        {
            if (cause is TimeoutException)
            {
                return "A longer --timeout may help; 'raftctl status' shows the state of the nodes.";
            }
        }

        return OfMismatch(unreachable) ?? NoClusterHint;
    }

    /// <summary>Adds the advice to retry with the same idempotency key, for a write with an unknown outcome.</summary>
    /// <remarks>
    /// A table without a leader stores no idempotency keys, so its failures keep their own hint. Only such a table
    /// reports <c>copies-timeout</c>, or <c>absent</c> with an unknown outcome.
    /// </remarks>
    internal Failure WithIdempotencyKey(string? key) =>
        key is null || IsRetryUnsafe || Outcome is not Outcome.Unknown || Code is "copies-timeout" or "absent"
            ? this
            : this with
            {
                Key = key,
                Hint =
                    $"The same command with --idempotency-key {key} is safe to retry: the write is applied only "
                    + "once. In a leaderless table, or if the retry may reach another site, read the row first.",
            };

    /// <summary>Whether an earlier step of the command has taken effect, and the failed one has not.</summary>
    internal bool IsPartlyApplied { get; init; }

    /// <summary>Whether a node has rejected a retry, which a new command would send as a first attempt.</summary>
    private bool IsRetryUnsafe { get; init; }

    /// <summary>
    /// Advice that comes before the hint of an unknown outcome. A node that dies closes its connections just as a port
    /// with another protocol does, so the outcome stays unknown.
    /// </summary>
    private string? Mismatch { get; init; }

    /// <summary>The idempotency key to retry with, for the JSON output; null for none.</summary>
    private string? Key { get; init; }

    internal int Report(Terminal terminal, bool json)
    {
        var hint = Mismatch is null ? Hint : $"{Mismatch}\n{Hint}";
        if (json)
        {
            var outcome = Outcome switch
            {
                _ when IsPartlyApplied => "partly-applied",
                Outcome.NotApplied => "not-applied",
                Outcome.Applied => "applied",
                Outcome.Unknown => "unknown",
                _ => null,
            };
            var line = new FailureLine(Code, Message, hint, outcome, ExitCode, Key);
            terminal.Error.WriteLine(JsonSerializer.Serialize(line, CliJson.Default.FailureLine));
        }
        else
        {
            terminal.Error.WriteLine($"raftctl: {RowText.Printable(Message, keepsLines: true)}");
            if (hint is not null)
            {
                terminal.Error.WriteLine(RowText.Printable(hint, keepsLines: true));
            }
        }

        return ExitCode;
    }

    // The runtime appends "(Parameter 'key')", which means nothing at a prompt.
    private static string FirstLine(string message)
    {
        var end = message.AsSpan().IndexOfAny('\r', '\n');
        var line = end < 0 ? message : message[..end];
        var parameter = line.IndexOf(" (Parameter '", StringComparison.Ordinal);
        return parameter < 0 ? line : line[..parameter];
    }
}
