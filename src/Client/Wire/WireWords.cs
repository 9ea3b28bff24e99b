using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>
/// Converts enums to and from the words that stand for them in JSON. A newer node may send a word that this client has
/// no enum member for, called a later word here. It is read as a negative value without a name, and written back as the
/// same word, so that a definition can be read and stored again without loss. That value is valid only within one
/// process.
/// </summary>
public static class WireWords
{
    /// <summary>Limits the memory that a faulty server can fill with unknown words. No release has so many.</summary>
    private const int MaxLaterWords = 1000;

    private static readonly List<string> _later = [];

    /// <summary>Returns the node's word for a value, also for one that this client has no name for.</summary>
    /// <param name="value">A value of one of the client's enums.</param>
    public static string Of<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicFields)] T>(T value)
        where T : struct, Enum =>
        Known<T>.ByValue.GetValueOrDefault(value) ?? Later(Unsafe.BitCast<T, int>(value)) ?? value.ToString();

    internal static T Parse<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicFields)] T>(string word)
        where T : struct, Enum =>
        Known<T>.ByWord.TryGetValue(word, out var value) ? value : Unsafe.BitCast<int, T>(NumberOfLater(word));

    /// <summary>
    /// Assigns an unknown word its number. The numbers count up from <see cref="int.MinValue"/>, far from those of any
    /// enum member.
    /// </summary>
    internal static int NumberOfLater(string word)
    {
        lock (_later)
        {
            if (!_later.Contains(word))
            {
                _later.Add(
                    _later.Count < MaxLaterWords
                        ? word
                        : throw new JsonException("The responses contain too many unknown enum values.")
                );
            }

            return int.MinValue + _later.IndexOf(word);
        }
    }

    /// <summary>The word that a number of <see cref="NumberOfLater"/> stands for; null for any other number.</summary>
    internal static string? Later(int number)
    {
        lock (_later)
        {
            return number < int.MinValue + _later.Count ? _later[number - int.MinValue] : null;
        }
    }

    private static class Known<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicFields)] T>
        where T : struct, Enum
    {
        internal static readonly Dictionary<T, string> ByValue = typeof(T)
            .GetFields(BindingFlags.Public | BindingFlags.Static)
            .ToDictionary(
                static member => (T)member.GetValue(null)!,
                static member =>
                    member.GetCustomAttribute<JsonStringEnumMemberNameAttribute>()?.Name
                    ?? JsonNamingPolicy.CamelCase.ConvertName(member.Name)
            );

        internal static readonly Dictionary<string, T> ByWord = ByValue.ToDictionary(
            static pair => pair.Value,
            static pair => pair.Key,
            StringComparer.OrdinalIgnoreCase
        );
    }
}

/// <summary>
/// Converts an enum to and from its <see cref="WireWords">word</see>. It is public for programs that use JSON source
/// generation.
/// </summary>
/// <typeparam name="T">One of the client's enums.</typeparam>
public sealed class WordConverter<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicFields)] T>
    : JsonConverter<T>
    where T : struct, Enum
{
    /// <inheritdoc/>
    public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.TokenType is JsonTokenType.Number
            ? Unsafe.BitCast<int, T>(reader.GetInt32())
            : WireWords.Parse<T>(reader.GetString() ?? throw new JsonException("An enum value must be a JSON string."));

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(writer);
        writer.WriteStringValue(WireWords.Of(value));
    }

    /// <inheritdoc/>
    public override T ReadAsPropertyName(
        ref Utf8JsonReader reader,
        Type typeToConvert,
        JsonSerializerOptions options
    ) => Read(ref reader, typeToConvert, options);

    /// <inheritdoc/>
    public override void WriteAsPropertyName(Utf8JsonWriter writer, T value, JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(writer);
        writer.WritePropertyName(WireWords.Of(value));
    }
}
