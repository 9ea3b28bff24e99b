using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

internal sealed class WriteOptionsOf
{
    private readonly Option<Precondition> _ifMatch = IfMatchOption(
        "Writes only if the row's last change is this revision; '*' for any existing row."
    );

    private readonly Option<Precondition> _ifNoneMatch = new("--if-none-match")
    {
        Description = "Writes only if there is no such row ('*'), or if its last change is another revision.",
        HelpName = "revision",
        CustomParser = result => Parse(result, Precondition.Absent, Precondition.NotAtRevision),
    };

    private readonly Option<Durability> _durability = new("--durability")
    {
        Description =
            "When the write is acknowledged: once it is on the disks of a quorum, of all voters, or of the "
            + "leader only (then it may be lost).",
        DefaultValueFactory = _ => Durability.Quorum,
        HelpName = "level",
    };

    private readonly Option<Fence[]> _fences = new("--fence")
    {
        Description =
            "Writes only while this lock is held with this fencing token, as 'name;N'; may be repeated. "
            + "Default: RAFT_FENCE, as 'raftctl lock' sets it.",
        HelpName = "fence",
        CustomParser = result => [.. result.Tokens.Select(token => FenceOf(result, token.Value))],
        Arity = ArgumentArity.OneOrMore,
    };

    private readonly IdempotencyKeyOption _key = new();

    /// <param name="command">The command.</param>
    /// <param name="conditions">Whether the command writes a single item, which can have a precondition.</param>
    internal WriteOptionsOf(Command command, bool conditions = true)
    {
        if (conditions)
        {
            command.Add(_ifMatch);
            command.Add(_ifNoneMatch);
        }

        command.Add(_durability);
        command.Add(_fences);
        command.Add(_key);
        command.Validators.Add(result =>
        {
            if (result.GetResult(_ifMatch) is not null && result.GetResult(_ifNoneMatch) is not null)
            {
                result.AddError("--if-match and --if-none-match can't be used together.");
            }
        });
    }

    internal static Option<Precondition> IfMatchOption(string description) =>
        new("--if-match")
        {
            Description = description,
            HelpName = "revision",
            CustomParser = result => Parse(result, Precondition.Exists, Precondition.AtRevision),
        };

    /// <summary>Builds the client's options.</summary>
    /// <exception cref="ArgumentException">RAFT_FENCE is malformed.</exception>
    internal WriteOptions From(CommandContext context)
    {
        var match = context.Parsed.GetValue(_ifMatch);
        var options = new WriteOptions
        {
            When = match == Precondition.None ? context.Parsed.GetValue(_ifNoneMatch) : match,
            Durability = context.Parsed.GetValue(_durability),
            Fences = context.Parsed.GetValue(_fences) is { Length: > 0 } fences ? [.. fences] : AmbientFences(context),
        };
        return _key.ApplyTo(options, context);
    }

    /// <summary>Whether <c>--if-none-match</c> was specified.</summary>
    internal bool IsForNew(ParseResult parsed) => parsed.GetResult(_ifNoneMatch) is not null;

    /// <summary>Returns the fence of the lock under which this process runs, if any.</summary>
    internal static ImmutableArray<Fence> AmbientFences(CommandContext context) =>
        context.Terminal.Environment("RAFT_FENCE")?.Trim() switch
        {
            null or "" => [],
            var text => Fence.TryParse(text, out var fence)
                ? [fence]
                : throw new ArgumentException($"RAFT_FENCE: '{text}' is not a fencing token; the format is name;N."),
        };

    private static Fence FenceOf(ArgumentResult result, string text)
    {
        if (!Fence.TryParse(text, out var fence))
        {
            result.AddError($"'{text}' is not a fencing token; use 'name;N', where N is 1 or more.");
        }

        return fence;
    }

    /// <summary>
    /// Parses <c>*</c> as <paramref name="any"/>, and a revision with <paramref name="one"/>. Quotes around it, as in
    /// an ETag, are allowed.
    /// </summary>
    private static Precondition Parse(ArgumentResult result, Precondition any, Func<long, Precondition> one)
    {
        var text = result.Tokens[0].Value.Trim('"');
        if (text == "*")
        {
            return any;
        }

        if (long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) && revision > 0)
        {
            return one(revision);
        }

        result.AddError($"'{text}' is not a revision; use a positive integer, or '*'.");
        return Precondition.None;
    }
}
