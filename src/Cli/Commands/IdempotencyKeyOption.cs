using System.Collections.Concurrent;
using System.CommandLine;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>--idempotency-key</c>. A command that writes with <see cref="WriteOptions"/> adds the option itself, and sends
/// the key as it is. <see cref="Extend"/> gives it to the other writing commands, which derive a key for each request.
/// </summary>
internal sealed class IdempotencyKeyOption : Option<string?>
{
    internal IdempotencyKeyOption()
        : base("--idempotency-key")
    {
        Description =
            "The idempotency key. The write happens once, however often it is sent with this key, even by "
            + "another process. Default: a new key.";
        HelpName = "key";
        Validators.Add(static result =>
        {
            try
            {
                _ = Idempotency.Key(result.Tokens[0].Value);
            }
            catch (ArgumentException wrong)
            {
                result.AddError($"--idempotency-key: {Failure.Of(wrong)!.Message}");
            }
        });
    }

    private bool DerivesKeys { get; init; }

    /// <summary>Adds the option to each command that writes and lacks it, so that a new command has it too.</summary>
    internal static void Extend(Command command, string path)
    {
        if (command.Action is not null && Applies(path) && !command.Options.OfType<IdempotencyKeyOption>().Any())
        {
            command.Add(new IdempotencyKeyOption { DerivesKeys = true });
        }

        foreach (var inner in command.Subcommands)
        {
            Extend(inner, $"{path} {inner.Name}".TrimStart());
        }
    }

    /// <summary>The value for <see cref="RaftClusterOptions.IdempotencyKeyOf"/>; null if none is needed.</summary>
    internal static Func<string, string>? DerivedKeysOf(ParseResult parsed)
    {
        var option = parsed.CommandResult.Command.Options.OfType<IdempotencyKeyOption>().FirstOrDefault();
        if (option is not { DerivesKeys: true } || parsed.GetValue(option) is not { } key)
        {
            return null;
        }

        // Each resource has its own count, because a repeated command may skip the steps that are done.
        var counts = new ConcurrentDictionary<string, int>();
        return request =>
        {
            var count = counts.AddOrUpdate(request, 1, static (_, earlier) => earlier + 1);
            var name = FormattableString.Invariant($"{key} {count} {request}");
            return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)));
        };
    }

    /// <summary>
    /// Puts the key on a write. It also stores the key in the context, so that the message of an unknown outcome can
    /// name it for a retry.
    /// </summary>
    internal WriteOptions ApplyTo(WriteOptions options, CommandContext context)
    {
        var typed = context.Parsed.GetValue(this);
        var now = context.Terminal.Time.GetUtcNow();
        var key = typed ?? GeneratedKey.At(now);
        context.IdempotencyKey = key;
        return options with
        {
            // A generated key is certainly unused. The user's key may belong to an earlier attempt.
            Idempotency = typed is null ? Idempotency.NewKey(key) : Idempotency.Key(key),
            RepeatsAfter = now - GeneratedKey.TimeOf(typed),
        };
    }

    /// <summary>Whether a key can make a command happen once. Any other command must not accept one.</summary>
    private static bool Applies(string path) =>
        path.Split(' ') switch
        {
            // These change only files, or nothing that a repetition could harm.
            ["" or "up" or "context" or "cert" or "recover" or "log" or "completion" or "exit-codes", ..] => false,
            [_, "compare" or "refresh" or "keep-alive"] => false,
            // These run other programs, or send batches that differ from run to run.
            ["lock" or "elect" or "rolling-restart" or "import" or "undo"] or ["backup", ..] => false,
            ["token", "rotate"] or ["conflict", "watch"] => false,
            // The cluster stores no outcomes of these.
            ["member" or "node" or "leader" or "failover" or "upgrade" or "placement" or "compact", ..] => false,
            ["subscription", ..] or ["site", "resume"] => false,
            _ => !ReadingCommands.Contains(path),
        };
}
