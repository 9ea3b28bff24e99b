using System.Text.Json.Serialization;

namespace RaftCluster.Cli;

/// <summary>How to reach one cluster. It has the paths of secrets, and never the secrets themselves.</summary>
internal sealed record SavedContext(
    string Name,
    IReadOnlyList<string> Endpoints,
    string? Ca = null,
    string? TokenFile = null,
    string? Cert = null,
    string? CertKey = null
)
{
    internal const string NameRule =
        "a context's name has 1 to 63 letters, digits, '.', '_' or '-', and begins with a letter or digit";

    /// <summary>A valid name needs no quotes in a shell.</summary>
    internal static bool IsName(string name) =>
        name.Length is > 0 and <= 63
        && char.IsAsciiLetterOrDigit(name[0])
        && name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '_' or '-');

    /// <summary>Makes the paths absolute.</summary>
    /// <param name="directory">The directory that relative paths start from.</param>
    internal SavedContext RootedAt(string directory)
    {
        return this with { Ca = Full(Ca), TokenFile = Full(TokenFile), Cert = Full(Cert), CertKey = Full(CertKey) };

        string? Full(string? path) => string.IsNullOrEmpty(path) ? null : Path.GetFullPath(path, directory);
    }
}

/// <summary>The content of the file of contexts.</summary>
/// <param name="Version">The version of the format.</param>
/// <param name="Contexts">The contexts.</param>
/// <param name="Current">The name that <c>context use</c> has selected; null for none.</param>
internal sealed record SavedContexts(int Version, IReadOnlyList<SavedContext> Contexts, string? Current = null)
{
    internal SavedContext? Find(string name) => Contexts.FirstOrDefault(context => context.Name == name);

    /// <exception cref="ArgumentException">There is no such context.</exception>
    internal SavedContext Named(string name) =>
        Find(name)
        ?? throw new ArgumentException(
            $"there is no context '{name}'. "
                + (
                    Contexts.Count == 0
                        ? "'raftctl context add' saves one."
                        : $"The contexts are: {string.Join(", ", Contexts.Select(static context => context.Name))}."
                )
        );
}

// People edit this file, so a misspelt field is an error, and comments are allowed.
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    AllowDuplicateProperties = false,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    ReadCommentHandling = System.Text.Json.JsonCommentHandling.Skip,
    AllowTrailingCommas = true,
    WriteIndented = true
)]
[JsonSerializable(typeof(SavedContexts))]
internal sealed partial class ContextJson : JsonSerializerContext;
