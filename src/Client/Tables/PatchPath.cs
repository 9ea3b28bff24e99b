using System.Linq.Expressions;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>Translates an expression such as <c>x => x.Lines[0].Count</c> to a JSON path. It emits no code.</summary>
internal sealed class PatchPath
{
    private readonly LambdaExpression _path;
    private readonly JsonSerializerOptions _options;

    // These describe the place that the segments lead to.
    private JsonShape _shape;
    private Type _declared;
    private JsonConverter? _converter;
    private JsonNumberHandling? _numbers;
    private bool _isRequired;

    internal PatchPath(LambdaExpression path, JsonTypeInfo row)
    {
        ArgumentNullException.ThrowIfNull(path);
        (_path, _options, _shape, _declared) = (path, row.Options, new(row), row.Type);
        Follow(path.Body);
        if (Segments.Count == 0)
        {
            throw Invalid("it names no column");
        }
    }

    internal JsonArray Segments { get; } = [];

    /// <summary>The positions of the segments that the type would also read in another letter case.</summary>
    internal JsonArray CheckCase { get; } = [];

    /// <summary>Whether a parent that the node created would lack a discriminator or a required property.</summary>
    internal bool RequiresParent { get; private set; }

    internal PatchPath ForRemoval() =>
        _isRequired ? throw Invalid("a required property can be set, but not removed") : this;

    /// <summary>Serializes a value as it would be at this place in a whole row.</summary>
    internal byte[] Serialize<TValue>(TValue value)
    {
        var typed = value is int number && _converter is null ? Narrow(number) : (object?)value;
        var fits = typed is null
            ? !_declared.IsValueType || Nullable.GetUnderlyingType(_declared) is not null
            : _declared.IsInstanceOfType(typed);
        if (!fits)
        {
            throw Invalid($"the value must be of type {_declared.Name}");
        }

        if (
            (_converter is JsonConverterFactory factory ? factory.CreateConverter(_declared, _options) : _converter) is
            { } converter
        )
        {
            return Checked(value, JsonMetadataServices.CreateValueInfo<TValue>(_options, converter));
        }

        // A property's number handling applies to numbers and their collections, but not inside objects.
        var options =
            _numbers is { } numbers && (_shape.Element.Type ?? _shape.Type)?.Kind is JsonTypeInfoKind.None
                ? new JsonSerializerOptions(_options) { NumberHandling = numbers }
                : _options;
        return Checked(typed, options.GetTypeInfo(_declared));
    }

    private static byte[] Checked(object? value, JsonTypeInfo type)
    {
        var json = JsonSerializer.SerializeToUtf8Bytes(value, type);
        ReadBack.Check(value, json, json, type);
        return json;
    }

    // The compiler widens a path to a short or a byte if the value is a literal.
    private object Narrow(int number) =>
        (Type.GetTypeCode(Nullable.GetUnderlyingType(_declared) ?? _declared), number) switch
        {
            (TypeCode.Byte, >= 0 and <= byte.MaxValue) => (byte)number,
            (TypeCode.SByte, >= sbyte.MinValue and <= sbyte.MaxValue) => (sbyte)number,
            (TypeCode.Int16, >= short.MinValue and <= short.MaxValue) => (short)number,
            (TypeCode.UInt16, >= 0 and <= ushort.MaxValue) => (ushort)number,
            _ => (object)number,
        };

    private void Follow(Expression? step)
    {
        switch (step)
        {
            case ParameterExpression:
                break;
            case UnaryExpression { NodeType: ExpressionType.Convert or ExpressionType.TypeAs } cast:
                if (!cast.Operand.Type.IsValueType && !cast.Type.IsAssignableFrom(cast.Operand.Type))
                {
                    throw Invalid(
                        $"the stored value may not be a {cast.Type.Name}, so set the whole value without a cast"
                    );
                }

                Follow(cast.Operand);
                break;
            case MemberExpression { Member.Name: "Value", Expression: { } owner }
                when Nullable.GetUnderlyingType(owner.Type) is not null:
                Follow(owner);
                if (_converter is not null)
                {
                    throw Invalid("the property has its own converter, so name it without Value");
                }

                break;
            case MemberExpression member:
                Follow(member.Expression);
                EnterProperty(member.Member.Name);
                break;
            case BinaryExpression { NodeType: ExpressionType.ArrayIndex } element:
                Follow(element.Left);
                EnterElement(Evaluate(element.Right));
                break;
            case MethodCallExpression { Method.Name: "get_Item", Arguments: [var key] } indexer:
                Follow(indexer.Object);
                EnterElement(Evaluate(key));
                break;
            default:
                throw Invalid("only the row's properties, list indexes and dictionary keys are allowed");
        }
    }

    private void EnterProperty(string name)
    {
        RequiresParent |=
            Segments.Count > 0
            && (_declared.IsAbstract || _shape.Type?.Properties.Any(static one => one.IsRequired) == true);
        var property =
            _shape.Type?.Properties.FirstOrDefault(one =>
                one is { Get: not null, IsExtensionData: false, AttributeProvider: System.Reflection.MemberInfo member }
                && member.Name == name
            ) ?? throw Invalid($"{name} is not serialized as a field of its own");
        if (_options.PropertyNameCaseInsensitive)
        {
            CheckCase.Add((JsonNode)Segments.Count);
        }

        Segments.Add((JsonNode)property.Name);
        (_declared, _converter, _isRequired) = (property.PropertyType, property.CustomConverter, property.IsRequired);
        _numbers = property.NumberHandling ?? _shape.Type!.NumberHandling;
        _shape = _converter is null ? _shape.Of(_declared) : default;
    }

    private void EnterElement(object? key)
    {
        Segments.Add(
            (_shape.Type?.Kind, key) switch
            {
                (JsonTypeInfoKind.Enumerable, int index and >= 0) => (JsonNode)index,
                (JsonTypeInfoKind.Dictionary, not null) => (JsonNode)NameOf(key),
                _ => throw Invalid($"'{key}' is not an index of a JSON array or a key of a dictionary"),
            }
        );
        (_declared, _shape, _isRequired) = (_shape.Type!.ElementType!, _shape.Element, false);
    }

    private string NameOf(object key)
    {
        var json = key is string ? null : JsonSerializer.SerializeToNode(key, _options.GetTypeInfo(key.GetType()));
        return key switch
        {
            // As a key, an enum is written by its name, even where its values are written as numbers.
            string or Enum => ByPolicy(
                json?.GetValueKind() is JsonValueKind.String ? json.ToString() : key.ToString()!
            ),
            int or long or short or byte or uint or ulong or Guid or DateOnly or DateTime or DateTimeOffset =>
                json!.ToString(),
            _ => throw Invalid($"keys of type {key.GetType().Name} are not supported, so set the whole dictionary"),
        };

        string ByPolicy(string name) => _options.DictionaryKeyPolicy?.ConvertName(name) ?? name;
    }

    private object? Evaluate(Expression key)
    {
        try
        {
            return key is ConstantExpression constant
                ? constant.Value
                : Expression
                    .Lambda<Func<object?>>(Expression.Convert(key, typeof(object)))
                    .Compile(preferInterpretation: true)();
        }
        catch (InvalidOperationException failed)
        {
            throw Invalid("an index or key must be computable without the row", failed);
        }
    }

    private ArgumentException Invalid(string reason, Exception? cause = null) =>
        new($"The path {_path} can't be patched: {reason}.", cause);
}
