namespace RaftCluster.Node.Configuration;

/// <summary>Tells the OpenAPI document what the C# type of an answer, or of its member, does not say.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Parameter | AttributeTargets.Property)]
internal sealed class DescribedAttribute(string? text = null) : Attribute
{
    public string? Text => text;

    /// <summary>The name of a record's schema. Generated clients call a type by it, so it never changes.</summary>
    public string? Name { get; set; }

    /// <summary>The enum whose names, in kebab case, are the values of a text.</summary>
    public Type? Words { get; set; }

    /// <summary>The values of a text that has no enum.</summary>
    public string[]? Values { get; set; }

    public bool IsUrl { get; set; }

    public bool IsDuration { get; set; }

    public bool IsTimestamp { get; set; }

    public int HexDigits { get; set; }

    /// <summary>The least value of a number; negative for no bound.</summary>
    public int Least { get; set; } = -1;
}
