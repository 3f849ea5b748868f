#include "event/attributes.h"

#include "base/utf8.h"
#include "event/syntax.h"

enum { NAME_MAX_BYTES = 64 };

static const char *const names[ATTRIBUTE_EXTENSION] = {
    "specversion", "id", "source", "type", "subject", "time", "dataschema", "datacontenttype",
};

struct slice attribute_name(enum attribute attribute)
{
    return slice_text(names[attribute]);
}

enum attribute attribute_of(struct slice name)
{
    for (enum attribute a = 0; a < ATTRIBUTE_EXTENSION; a++)
        if (slice_eq(name, attribute_name(a))) return a;
    return ATTRIBUTE_EXTENSION;
}

bool attribute_name_is_valid(struct slice name)
{
    if (!name.n || name.n > NAME_MAX_BYTES || slice_eq(name, SLICE("data"))) return false;
    for (size_t i = 0; i < name.n; i++)
        if (!is_digit(name.p[i]) && (name.p[i] < 'a' || name.p[i] > 'z')) return false;
    return true;
}

/* The specification's String excludes control characters, so no value can end a property. */
static const char *string_fault(struct slice text)
{
    while (text.n) {
        uint32_t c = text.p[0];
        size_t n = c < 0x80 ? 1 : utf8_decode(text, &c);
        if (!n) return "is not UTF-8";
        if (c < 0x20 || (c >= 0x7F && c <= 0x9F)) return "contains a control character";
        if ((c >= 0xFDD0 && c <= 0xFDEF) || (c & 0xFFFE) == 0xFFFE)
            return "contains a Unicode noncharacter";
        text = slice_skip(text, n);
    }
    return NULL;
}

/* In a shape, '9' stands for a digit, and a letter for itself in either case. */
static bool has_shape(struct slice text, const char *shape)
{
    for (size_t i = 0; shape[i]; i++) {
        if (i == text.n) return false;
        uint8_t wanted = (uint8_t)shape[i], c = to_lower(text.p[i]);
        if (wanted == '9' ? !is_digit(c) : c != wanted) return false;
    }
    return true;
}

static int two_digits(struct slice text, size_t at)
{
    return (text.p[at] - '0') * 10 + (text.p[at + 1] - '0');
}

static bool is_date(int year, int month, int day)
{
    static const int days[] = {31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    if (month < 1 || month > 12 || day < 1 || day > days[month - 1]) return false;
    return month != 2 || day < 29 || (year % 4 == 0 && (year % 100 != 0 || year % 400 == 0));
}

static bool is_time_zone(struct slice zone)
{
    if (equals_in_any_case(zone, "z")) return true;
    if (zone.n != 6 || (!has_shape(zone, "+99:99") && !has_shape(zone, "-99:99"))) return false;
    return two_digits(zone, 1) < 24 && two_digits(zone, 4) < 60;
}

/* RFC 3339, section 5.6. Second 60 is a leap second. */
static bool is_timestamp(struct slice t)
{
    static const char shape[] = "9999-99-99t99:99:99";
    if (!has_shape(t, shape)) return false;
    if (!is_date(two_digits(t, 0) * 100 + two_digits(t, 2), two_digits(t, 5), two_digits(t, 8)))
        return false;
    if (two_digits(t, 11) > 23 || two_digits(t, 14) > 59 || two_digits(t, 17) > 60) return false;
    struct slice rest = slice_skip(t, sizeof shape - 1);
    if (has_shape(rest, ".9")) {
        rest = slice_skip(rest, 1);
        while (has_shape(rest, "9"))
            rest = slice_skip(rest, 1);
    }
    return is_time_zone(rest);
}

static bool has_scheme(struct slice uri)
{
    if (!is_letter(uri.p[0])) return false;
    size_t i = 1;
    while (i < uri.n && (is_letter(uri.p[i]) || is_digit(uri.p[i]) || is_one_of(uri.p[i], "+-.")))
        i++;
    return i < uri.n && uri.p[i] == ':';
}

struct slice media_type_of(struct slice content_type)
{
    const uint8_t *end = content_type.n ? memchr(content_type.p, ';', content_type.n) : NULL;
    if (end) content_type.n = (size_t)(end - content_type.p);
    return slice_trim(content_type);
}

static bool is_media_type(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] >= 0x80) return false;
    struct slice type = media_type_of(text);
    size_t slashes = 0;
    for (size_t i = 0; i < type.n; i++) {
        uint8_t c = type.p[i];
        if (c == '/' && i > 0 && i + 1 < type.n)
            slashes++;
        else if (!is_unreserved(c) && !is_one_of(c, "!#$%&'*+^`|"))
            return false;
    }
    return slashes == 1;
}

bool media_type_is_json(struct slice content_type)
{
    struct slice type = media_type_of(content_type);
    struct slice end = slice_skip(type, type.n > 5 ? type.n - 5 : 0);
    return equals_in_any_case(end, "/json") || equals_in_any_case(end, "+json");
}

const char *attribute_fault(enum attribute attribute, struct slice text)
{
    const char *fault = string_fault(text);
    if (fault || attribute == ATTRIBUTE_EXTENSION) return fault;
    if (!text.n) return "is empty";
    switch (attribute) {
    case ATTRIBUTE_SPECVERSION: return slice_eq(text, SLICE("1.0")) ? NULL : "must be \"1.0\"";
    case ATTRIBUTE_SOURCE:
        return uri_fault_offset(text) == text.n ? NULL : "is not a URI reference";
    case ATTRIBUTE_TIME: return is_timestamp(text) ? NULL : "is not an RFC 3339 timestamp";
    case ATTRIBUTE_DATASCHEMA:
        return has_scheme(text) && uri_fault_offset(text) == text.n ? NULL
                                                                    : "is not an absolute URI";
    case ATTRIBUTE_DATACONTENTTYPE: return is_media_type(text) ? NULL : "is not a media type";
    default: return NULL;
    }
}

const char *attribute_value_fault(enum attribute attribute, const struct json_value *value)
{
    if (value->type == JSON_TEXT) return attribute_fault(attribute, value->text);
    if (attribute != ATTRIBUTE_EXTENSION) return "must be a string";
    int32_t integer;
    if (value->type == JSON_BOOL) return NULL;
    if (value->type == JSON_NUMBER && slice_to_i32(value->text, &integer)) return NULL;
    return "must be a string, a boolean or a 32-bit integer";
}
