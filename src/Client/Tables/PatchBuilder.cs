using System.Linq.Expressions;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>Names the changes of a patch. The node applies them atomically, and changes nothing else.</summary>
/// <remarks>
/// A path consists of properties, list indexes and dictionary keys, as in <c>x => x.Lines[0].Count</c>. It can't cast
/// to a derived type. A later change overrides an earlier one, and a removal does not shift the indexes of the other
/// changes.
/// </remarks>
/// <typeparam name="T">The type of the row.</typeparam>
public sealed class PatchBuilder<T>
{
    private readonly JsonTypeInfo _type;
    private readonly List<string> _steps = [];

    internal PatchBuilder(JsonTypeInfo type) => _type = type;

    /// <summary>
    /// Replaces the whole value at a path. It creates parent objects, unless one is abstract or has required
    /// properties. It creates no list elements.
    /// </summary>
    /// <param name="path">The path, such as <c>x => x.Price</c>.</param>
    /// <param name="value">The new value. Nulls and defaults are stored, even if the serializer omits them.</param>
    /// <exception cref="ArgumentException">The path is not part of the row's JSON, or has another type.</exception>
    /// <exception cref="NotSupportedException">The value would not be read back as it is.</exception>
    public PatchBuilder<T> Set<TValue>(Expression<Func<T, TValue>> path, TValue value)
    {
        var target = new PatchPath(path, _type);
        JsonObject step = new() { ["op"] = "set", ["value"] = JsonNode.Parse(target.Serialize(value)) };
        if (target.RequiresParent)
        {
            step["requireParent"] = true;
        }

        return Add(target, step);
    }

    /// <summary>
    /// Removes a property, list element or dictionary entry, if it exists. A declared column becomes null.
    /// </summary>
    /// <param name="path">The path, such as <c>x => x.Notes["gift"]</c>.</param>
    /// <exception cref="ArgumentException">The path is not part of the row's JSON.</exception>
    public PatchBuilder<T> Remove<TValue>(Expression<Func<T, TValue>> path) =>
        Add(new PatchPath(path, _type).ForRemoval(), new() { ["op"] = "remove" });

    internal byte[] Build(Action<PatchBuilder<T>> changes)
    {
        ArgumentNullException.ThrowIfNull(changes);
        changes(this);
        return Encoding.UTF8.GetBytes(_steps.Count == 0 ? "{}" : $"[{string.Join(',', _steps)}]");
    }

    private PatchBuilder<T> Add(PatchPath target, JsonObject step)
    {
        step["path"] = target.Segments;
        if (target.CheckCase.Count > 0)
        {
            step["checkCase"] = target.CheckCase;
        }

        _steps.Add(step.ToJsonString());
        return this;
    }
}
