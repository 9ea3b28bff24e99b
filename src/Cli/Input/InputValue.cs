using System.CommandLine;
using System.Text;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>A value from the command line, standard input or a file.</summary>
internal static class InputValue
{
    /// <summary>More than this no node takes, whatever its --max-value is.</summary>
    private const int Longest = 4 << 20;

    private static readonly JsonDocumentOptions _asPeopleWrite =
        new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip };

    /// <summary>The argument that says where it is from.</summary>
    /// <param name="name">What it is called.</param>
    /// <param name="what">What it is, as a sentence begins.</param>
    internal static ValueArgument Argument(string name, string what) => new(name)
    {
        Description = $"{what}: text, '-' for standard input (also when left out), '@file' for a file's bytes, '@@…' for text that begins with '@'.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    /// <summary>Reads the value of a command line: standard input when it is left out.</summary>
    /// <inheritdoc cref="ReadAsync(Terminal, string, CancellationToken)"/>
    internal static async Task<(byte[] Bytes, string? Type)> ReadAsync(CommandContext context, ValueArgument argument)
    {
        var stated = context.Parsed.GetValue(argument);
        var read = await ReadAsync(context.Terminal, stated ?? "-", context.Cancellation);
        if (stated is null && read.Bytes.Length == 0)
        {
            // Also with --json, which may be the very value that was taken for an option.
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: the {argument.Name} is empty, as standard input was; '' or '-' says that you mean it. "
                + $"A {argument.Name} that begins with a dash goes after '--'.");
        }

        return read;
    }

    /// <summary>Reads it; text of the command line has a type, bytes of elsewhere have none.</summary>
    /// <exception cref="TooLargeException">It is longer than any node takes.</exception>
    internal static async Task<(byte[] Bytes, string? Type)> ReadAsync(Terminal terminal, string value, CancellationToken cancellation)
    {
        if (value == "-")
        {
            if (terminal.IsTyped)
            {
                await terminal.Error.WriteLineAsync("Type the value; Ctrl-D on a line of its own ends it.");
            }

            return (await ReadAsync(terminal.In, "standard input", cancellation), null);
        }

        if (value.StartsWith('@') && !value.StartsWith("@@", StringComparison.Ordinal))
        {
            await using var file = await InputFile.OpenAsync(value[1..], cancellation);
            return (await ReadAsync(file, value[1..], cancellation), null);
        }

        return (Encoding.UTF8.GetBytes(value.StartsWith('@') ? value[1..] : value), "text/plain; charset=utf-8");
    }

    /// <summary>Reads it as a JSON object, so that a slip is told with its place before anything is sent.</summary>
    /// <exception cref="ArgumentException">It is none.</exception>
    internal static async Task<byte[]> ReadObjectAsync(Terminal terminal, string value, string what, CancellationToken cancellation)
    {
        var (bytes, type) = await ReadAsync(terminal, value, cancellation);
        var hint = type is not null && File.Exists(value) ? $"; '@{value}' reads the file" : "";
        return ObjectOf(bytes, what, hint);
    }

    /// <summary>
    /// As <see cref="ReadObjectAsync"/>, from a file; <c>-</c> is standard input, and JSON is itself.
    /// </summary>
    internal static async Task<byte[]> ReadObjectFileAsync(Terminal terminal, string file, string what, CancellationToken cancellation)
    {
        file = InputFile.Named(file);
        if (file == "-" || (file.TrimStart().StartsWith('{') && !File.Exists(file)))
        {
            return await ReadObjectAsync(terminal, file, what, cancellation);
        }

        await using var source = await InputFile.OpenAsync(file, cancellation);
        return ObjectOf(await ReadAsync(source, file, cancellation), what, hint: "");
    }

    private static byte[] ObjectOf(byte[] text, string what, string hint)
    {
        var bytes = TextFile.Utf8(text).ToArray();
        if (TextFile.Fault(bytes) is { } fault)
        {
            throw new ArgumentException($"{what} {fault}.");
        }

        try
        {
            using var json = JsonDocument.Parse(bytes, _asPeopleWrite);
            return json.RootElement.ValueKind is JsonValueKind.Object
                ? Strict(bytes, json.RootElement)
                : throw new ArgumentException($"{what} is a JSON object, not {Named(json.RootElement.ValueKind)}.");
        }
        catch (JsonException malformed)
        {
            throw new ArgumentException($"{what}: {JsonFault.Of(malformed)}{hint}", malformed);
        }
    }

    /// <summary>JSON as nodes read it. What has neither comments nor trailing commas stays as it is.</summary>
    private static byte[] Strict(byte[] bytes, JsonElement json)
    {
        try
        {
            JsonDocument.Parse(bytes).Dispose();
            return bytes;
        }
        catch (JsonException)
        {
            return JsonSerializer.SerializeToUtf8Bytes(json, CliJson.Readable.JsonElement);
        }
    }

    private static async Task<byte[]> ReadAsync(Stream source, string name, CancellationToken cancellation)
    {
        try
        {
            return await ReadAllAsync(source, name, cancellation);
        }
        catch (OperationCanceledException stopped)
        {
            throw new InputStoppedException(name, stopped);
        }
    }

    private static async Task<byte[]> ReadAllAsync(Stream source, string name, CancellationToken cancellation)
    {
        using var all = new MemoryStream();
        var chunk = new byte[64 << 10];
        while (await source.ReadAsync(chunk, cancellation) is > 0 and var count)
        {
            all.Write(chunk, 0, count);
            if (all.Length > Longest)
            {
                throw new TooLargeException($"{name} has more than {Longest} bytes, the maximum that any node accepts");
            }
        }

        return all.ToArray();
    }

    private static string Named(JsonValueKind kind) => kind switch
    {
        JsonValueKind.Array => "an array",
        JsonValueKind.String => "a string",
        JsonValueKind.Number => "a number",
        JsonValueKind.Null => "null",
        _ => "a truth value",
    };
}

/// <summary>Somebody stopped the command while it waited for its input: nothing was sent.</summary>
internal sealed class InputStoppedException(string input, Exception inner)
    : Exception($"interrupted while it waited for {input}: nothing was sent", inner);

/// <summary>A command's last argument, which standard input stands in for.</summary>
internal sealed class ValueArgument(string name) : Argument<string?>(name);

/// <summary>Input is longer than any node takes: nothing was sent.</summary>
internal sealed class TooLargeException(string message) : Exception(message);
