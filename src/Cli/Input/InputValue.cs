using System.Text;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>A value from the command line, standard input or a file.</summary>
internal static class InputValue
{
    /// <summary>The maximum size that any node accepts, whatever its --max-value is.</summary>
    private const int MaxLength = 4 << 20;

    private static readonly JsonDocumentOptions _lenient = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
    };

    /// <summary>
    /// Reads what a word stands for: standard input for <c>-</c>, a file for <c>@file</c>, and otherwise its text. Only
    /// text has a content type.
    /// </summary>
    /// <exception cref="TooLargeException">The value is larger than any node accepts.</exception>
    internal static async Task<(byte[] Bytes, string? Type)> ReadAsync(
        Terminal terminal,
        string value,
        CancellationToken cancellation
    )
    {
        if (value.StartsWith("@@", StringComparison.Ordinal))
        {
            return Text(value[1..]);
        }

        return value is "-" or ['@', ..]
            ? (await ReadFileAsync(terminal, value.TrimStart('@'), cancellation), null)
            : Text(value);
    }

    internal static (byte[] Bytes, string? Type) Text(string text) =>
        (Encoding.UTF8.GetBytes(text), "text/plain; charset=utf-8");

    /// <summary>Reads a file, or standard input for <c>-</c>.</summary>
    /// <exception cref="TooLargeException">It is larger than any node accepts.</exception>
    internal static async Task<byte[]> ReadFileAsync(Terminal terminal, string file, CancellationToken cancellation)
    {
        if (file != "-")
        {
            await using var source = await InputFile.OpenAsync(file, cancellation);
            return await ReadAsync(source, file, cancellation);
        }

        if (terminal.IsTyped)
        {
            await terminal.Error.WriteLineAsync(
                "Type the value; Ctrl-D on a line of its own ends it.",
                CancellationToken.None
            );
        }

        return await ReadAsync(terminal.In, "standard input", cancellation);
    }

    /// <summary>
    /// Reads a JSON object, and reports a syntax error with its position before anything is sent.
    /// <paramref name="what"/> names the value in error messages.
    /// </summary>
    /// <exception cref="ArgumentException">The value is not a JSON object.</exception>
    internal static async Task<byte[]> ReadObjectAsync(
        Terminal terminal,
        string value,
        string what,
        CancellationToken cancellation
    )
    {
        var (bytes, type) = await ReadAsync(terminal, value, cancellation);

        // Only text from the command line has a type. If that text names a file, the user probably forgot the '@'.
        var hint = type is not null && File.Exists(value) ? $"; '@{value}' reads the file" : "";
        return ObjectOf(bytes, what, hint);
    }

    /// <summary>
    /// Like <see cref="ReadObjectAsync"/>, for an argument that names a file. <c>-</c> is standard input, and inline
    /// JSON is also accepted.
    /// </summary>
    internal static async Task<byte[]> ReadObjectFileAsync(
        Terminal terminal,
        string file,
        string what,
        CancellationToken cancellation
    )
    {
        // Accept '@file' too, as for a value.
        file = InputFile.Named(file);
        return file.TrimStart().StartsWith('{') && !File.Exists(file)
            ? await ReadObjectAsync(terminal, file, what, cancellation)
            : ObjectOf(await ReadFileAsync(terminal, file, cancellation), what, hint: "");
    }

    /// <summary>Checks that bytes are a JSON object. <paramref name="hint"/> follows a syntax error.</summary>
    internal static byte[] ObjectOf(byte[] text, string what, string hint)
    {
        byte[] bytes;
        try
        {
            bytes = Encoding.UTF8.GetBytes(TextFile.DecodeExactly(text, what));
        }
        catch (IOException invalid)
        {
            throw new ArgumentException($"{invalid.Message}.", invalid);
        }

        try
        {
            using var json = JsonDocument.Parse(bytes, _lenient);
            return json.RootElement.ValueKind is JsonValueKind.Object
                ? Strict(bytes, json.RootElement)
                : throw new ArgumentException(
                    $"{what} must be a JSON object, not {Named(json.RootElement.ValueKind)}."
                );
        }
        catch (JsonException malformed)
        {
            throw new ArgumentException($"{what}: {JsonErrorText.Of(malformed)}{hint}", malformed);
        }
    }

    /// <summary>
    /// Removes comments and trailing commas, which nodes reject. JSON without them is returned unchanged.
    /// </summary>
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
            if (all.Length > MaxLength)
            {
                throw new TooLargeException(
                    $"{name} has more than {MaxLength} bytes, the maximum that any node accepts"
                );
            }
        }

        return all.ToArray();
    }

    private static string Named(JsonValueKind kind) =>
        kind switch
        {
            JsonValueKind.Array => "an array",
            JsonValueKind.String => "a string",
            JsonValueKind.Number => "a number",
            JsonValueKind.Null => "null",
            _ => "a boolean",
        };
}

/// <summary>The command was interrupted while it waited for input. Nothing was sent.</summary>
internal sealed class InputStoppedException(string input, Exception inner)
    : Exception($"interrupted while it waited for {input}: nothing was sent", inner);

/// <summary>The input is larger than any node accepts. Nothing was sent.</summary>
internal sealed class TooLargeException(string message) : Exception(message);
