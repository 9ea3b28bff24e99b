namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// Adds information to the OpenAPI document that the C# type of a response, or of its member, does not express.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Parameter | AttributeTargets.Property)]
internal sealed class DescribedAttribute(string? text = null) : Attribute
{
    /// <summary>The description in the document.</summary>
    public string? Text => text;

    /// <summary>The name of a record's schema. Generated clients name a type after it, so it never changes.</summary>
    public string? Name { get; set; }

    /// <summary>The enum whose names, in kebab case, are the allowed values of a string.</summary>
    public Type? Words { get; set; }

    /// <summary>The allowed values of a string that has no enum.</summary>
    public string[]? Values { get; set; }

    /// <summary>The type whose schema describes a member that holds serialized JSON.</summary>
    public Type? SchemaOf { get; set; }

    public bool IsUrl { get; set; }

    public bool IsRelativeUrl { get; set; }

    public bool IsDuration { get; set; }

    public bool IsTimestamp { get; set; }

    /// <summary>The length of a string of hexadecimal digits; 0 if it is no such string.</summary>
    public int HexDigits { get; set; }

    /// <summary>The minimum value of a number; negative for no bound.</summary>
    public int Minimum { get; set; } = -1;
}
