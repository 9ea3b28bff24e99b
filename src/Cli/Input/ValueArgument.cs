using System.CommandLine;
using System.CommandLine.Parsing;

namespace RaftCluster.Cli;

/// <summary>
/// A command's last argument: the value that it writes. After <c>--</c> that is always text, because a script passes
/// its users' words there, and those must not read a file or the script's own input.
/// </summary>
internal sealed class ValueArgument : Argument<string?>
{
    private readonly Option<string?> _file = new("--file") { HelpName = "file" };

    /// <summary>Adds the argument and <c>--file</c> to a command, which must have its other arguments.</summary>
    /// <param name="command">The command.</param>
    /// <param name="name">The argument's name.</param>
    /// <param name="what">Its description, for the start of the help text.</param>
    internal ValueArgument(Command command, string name, string what)
        : base(name)
    {
        Description =
            $"{what}. After '--' it is taken as typed. Otherwise '-' reads standard input, '@file' reads a file, and "
            + "'@@…' is text that begins with '@'.";
        Arity = ArgumentArity.ZeroOrOne;
        _file.Description = $"Reads <{name}> from this file; '-' for standard input.";
        command.Add(this);
        command.Add(_file);
        command.Validators.Add(result =>
        {
            if (result.GetResult(this) is { Tokens.Count: > 0 } && result.GetResult(_file) is not null)
            {
                result.AddError($"<{name}> and --file can't be used together.");
            }
        });
    }

    /// <summary>Reads the value. Only text from the command line has a content type.</summary>
    /// <exception cref="ArgumentException">The command line has no value.</exception>
    /// <exception cref="TooLargeException">The value is larger than any node accepts.</exception>
    internal async Task<(byte[] Bytes, string? Type)> ReadAsync(CommandContext context)
    {
        if (context.Parsed.GetValue(_file) is { } file)
        {
            return (await InputValue.ReadFileAsync(context.Terminal, file, context.Cancellation), null);
        }

        var word = context.Parsed.GetValue(this) ?? throw Missing();
        return OptionWords.CountAfterDashes(context.Parsed) > 0
            ? InputValue.Text(word)
            : await InputValue.ReadAsync(context.Terminal, word, context.Cancellation);
    }

    /// <summary>
    /// Reads a JSON object, which <paramref name="what"/> names in errors. It may also be piped in without '-', because
    /// input that is meant for something else, such as the lines of a script's loop, fails to parse.
    /// </summary>
    /// <inheritdoc cref="ReadAsync"/>
    internal async Task<byte[]> ReadObjectAsync(CommandContext context, string what)
    {
        var (parsed, terminal) = (context.Parsed, context.Terminal);
        var word = parsed.GetValue(this);
        if (
            (word ?? parsed.GetValue(_file)) is null
            && !terminal.IsTyped
            && parsed.Tokens.All(static token => token.Type != TokenType.DoubleDash)
        )
        {
            var piped = await InputValue.ReadFileAsync(terminal, "-", context.Cancellation);
            return piped.Length == 0 ? throw Missing() : InputValue.ObjectOf(piped, what, hint: "");
        }

        var (bytes, _) = await ReadAsync(context);
        return InputValue.ObjectOf(bytes, what, File.Exists(word) ? $"; '--file {word}' reads the file" : "");
    }

    private ArgumentException Missing() =>
        new($"<{Name}> is missing. Specify it, or use '--file FILE' for a file and '--file -' for standard input.");
}
